# Values for OpenShift; see docs/operate/install.md.
podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}
networkPolicy:
  dnsTo: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: openshift-dns}}}]
  dnsPorts: [5353]
  metricsFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: openshift-user-workload-monitoring}}}]
metrics:
  readers: ["5spot-system:metrics-reader"]
monitoring:
  serviceMonitor: true
  tokenSecret: metrics-reader
