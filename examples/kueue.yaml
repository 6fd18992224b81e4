# A queue of Kueue for the lent servers alone. See docs/guides/add-ons.md.
apiVersion: kueue.x-k8s.io/v1beta2
kind: Topology
metadata: {name: hosts}
spec: {levels: [{nodeLabel: kubernetes.io/hostname}]}
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: ResourceFlavor
metadata: {name: lent-lab}
spec:  # no tolerations, because Kueue would add them to each Job
  nodeLabels: {node.cluster.x-k8s.io/pool: lab}
  topologyName: hosts
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: ClusterQueue
metadata: {name: lent-lab}
spec:
  namespaceSelector: {}
  resourceGroups:
    - coveredResources: [cpu, memory]
      flavors:  # no flavor of permanent nodes, or Kueue would admit Jobs by day
        - {name: lent-lab, resources: [{name: cpu, nominalQuota: 1000}, {name: memory, nominalQuota: 10Ti}]}
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: LocalQueue
metadata: {name: lent-lab, namespace: night-jobs}
spec: {clusterQueue: lent-lab}
