# Values for OpenShift, which assigns the ids of a Pod, runs DNS on port 5353, and rejects a ServiceMonitor that reads a
# token from a file. Create the ServiceAccount metrics-reader in 5spot-system, and a Secret of the same name and of type
# kubernetes.io/service-account-token with its token.
#
# On OpenShift, only those who may delete an object can change its owners. After a restore from a backup, a
# ScheduledCapacity therefore hands its target back, but cannot adopt it and lend it again. Grant the ServiceAccount
# 5spot-fleet the verb delete on the target's resource until the target has its owner again.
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
