"""Report: the status, events and metrics of a run, and when the next one is due."""
