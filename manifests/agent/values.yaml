# The agent of emergency reclaim, for a workload cluster.
layout: agent
