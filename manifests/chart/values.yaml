# docs/operate/install.md explains the layouts. values.schema.json rejects unknown and malformed values.

# combined: one Deployment runs the machine controller and the schedule providers.
# split: the providers get a Deployment and a ServiceAccount of their own, without any right on machines.
# provider: nothing but a provider of your own, beside an existing installation.
# agent: nothing but the agent of emergency reclaim, in a workload cluster.
layout: combined

# Work in these namespaces only, with a Role in each. Empty: the whole cluster, with ClusterRoles.
namespaces: []

# More managers, each with its own Deployments, accounts and Leases, as NAME: [NAMESPACE, ...]. Needs `namespaces`.
# A schedule can be mirrored only among the namespaces of one manager.
extraManagers: {}

# The Deployment for ScheduledMachineSets and ScheduledCapacities, with an account of its own.
fleet:
  # auto: on if this release installs the definitions, the admission policies and ClusterRoles, unless the cluster has
  # 5-Spot's definition of ScheduledCapacity. true takes that over.
  enabled: auto
  # API groups of the objects that ScheduledCapacities may create (spec.target), besides banlieue.io.
  capacityGroups: []
  # What they may scale (spec.scaleTargetRef) besides MachineDeployments and MachinePools, such as deployments.apps.
  scaleTargets: []
  # In place of extraArgs, of which this Deployment takes only --dry-run.
  extraArgs: []

# The names of the release's objects start with it. Each release in a cluster needs its own.
namePrefix: 5spot

# The included schedule providers to run, as lower-case kinds. The others get no rights. Empty: all.
providers: []

# For `layout: provider`.
provider:
  # The Python object to run, such as night_shift_provider:PROVIDER.
  object: ""
  # The resource name of its kind, such as nightshifts.
  plural: ""
  # Whether it reads schedules of other kinds.
  readsSchedules: false

# For `layout: agent`, which also uses namePrefix, image, imagePullSecrets, podSecurityContext, extraArgs and extraEnv.
agent:
  priorityClassName: system-node-critical
  tolerations: [{operator: Exists}]
  # There is no CPU limit, because it would delay a request.
  resources:
    requests:
      cpu: 30m
      memory: 48Mi
    limits:
      memory: 96Mi

image:
  repository: fivespot
  # Empty: the digest that `./dev release` pushed to this repository with the chart, or else the chart's appVersion.
  tag: ""
  # sha256:...; takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# One replica leads, and the others stand by with warm caches.
replicas: 2

# There is no CPU limit, because it would delay hand-backs.
resources:
  requests:
    cpu: 100m
    memory: 128Mi
  limits:
    memory: 512Mi

crds:
  install: true
  # Keep them when the release is uninstalled. Deleting them deletes every ScheduledMachine and schedule.
  keep: true

admissionPolicies:
  # They are kept or deleted together with the CustomResourceDefinitions.
  install: true
  # Create no machine unless they are in force.
  required: true
  # Label and annotation keys to permit although they give power over nodes or deletions: keys, or prefixes ending in "/".
  permittedKeys: []
  # API groups to allow besides those of Cluster API and k0smotron. Grant their kinds with rbac.extraRules.
  extraBootstrapGroups: []
  extraInfrastructureGroups: []
  # ServiceAccounts of other releases that run a machine controller, as NAMESPACE:NAME. They are restricted like ours.
  extraAccounts: []
  # The same for the accounts of their fleet Deployments.
  extraFleetAccounts: []

serviceAccount:
  # The account of the machine controller, or of your own provider. Empty: the name of its Deployment.
  name: ""
  annotations: {}

rbac:
  # Set it to false, with `namespaces`, to install as the administrator of those namespaces only.
  clusterRoles: true
  # Add the roles for users to the built-in roles view, edit and admin.
  aggregateUserRoles: true
  # The output of `fivespot rbac`, to grant named kinds instead of wildcards: --set-file rbac.enumerated=FILE.
  enumerated: ""
  # More rules for the machine controller, or for your own provider.
  extraRules: []

# Limits for all tenants. 0 and "" mean none.
limits:
  shortestGrace: ""
  maxActivationsPerHour: 0
  maxNamespaceActivationsPerHour: 0
  maxMachinesPerNamespace: 0
  maxDeletionsPerMinute: 0
  # The default of spec.readyTimeout, after which a machine that is not ready is Late; "" means 30m.
  readyTimeout: ""

# Exchange calendars that replace or extend the packaged ones: --set-file exchangeData=FILE. A change restarts the pods.
exchangeData: ""

# Namespaces whose ChangeFreezeSchedules may read calendars from ConfigMaps. The provider may read every ConfigMap there.
calendarNamespaces: []

# For killIfCommands, kata, and edits of nodeTaints on a running Node; see docs/operate/workload-clusters.md.
workloadAccess:
  # Where ScheduledMachines may reach their workload cluster. The manager may read every Secret there.
  namespaces: []
  # URLs that a kubeconfig may name besides the endpoint of its Cluster, such as https://prod.hosted.svc:30443.
  servers: []
  # Namespaces of the workload clusters that spec.kata may read from. Empty: 5spot-system.
  kataNamespaces: []
  # The NetworkPolicy rule that leads to the workload clusters. Empty: ports 443 and 6443 of any address.
  egress: {}

prometheus:
  # The servers that PrometheusSchedules may query, by name. Each needs `url` and `namespaces`.
  #   default:
  #     url: https://prometheus.monitoring.svc:9090
  #     credentialsSecret: prometheus-client  # any of ca.crt, token, username and password, tls.crt and tls.key
  #     namespaces: [team-a]                  # who may read all of its metrics; ["*"] for every namespace
  #     headers: {X-Scope-OrgID: team-a}      # sent with each query; no secrets
  #     parameters: {namespace: team-a}       # added to its URL; a list repeats the parameter
  #     egress:                               # the NetworkPolicy rule that leads to it
  #       to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
  #       ports: [{port: 9090}]
  endpoints: {}
  # 0: the manager's default.
  maxQueriesPerNamespace: 0

metrics:
  # Serve them over TLS to authorized accounts only. auto: on, unless `namespaces` is set.
  secure: auto
  # A Secret with tls.crt, tls.key and ca.crt, valid for SERVICE.NAMESPACE.svc. Empty: a self-signed certificate.
  certSecret: ""
  # ServiceAccounts that may read secure metrics, as NAMESPACE:NAME.
  readers: []

monitoring:
  # These two need the Prometheus Operator.
  serviceMonitor: false
  prometheusRule: false
  # A Secret with the `token` of an account in metrics.readers, for the ServiceMonitor. Empty: Prometheus sends its own,
  # from a file, which OpenShift forbids.
  tokenSecret: ""
  # A ConfigMap for Grafana's sidecar.
  dashboard: false
  # Labels by which Prometheus and Grafana select the three.
  labels: {}

# The web page, over TLS. Viewers see the namespaces in which they may list ScheduledMachines.
ui:
  enabled: false
  # Owners can take their servers back and book them on the page, with their own token.
  actions: false
  port: 8443
  # A Secret with tls.crt and tls.key. Empty: a self-signed certificate.
  certSecret: ""

# A Deployment that tells operators and owners of servers that are not back; see docs/operate/messages.md.
messages:
  # A Secret with one URL in each key. The key `owners` is the mail server for owners. Empty: no messages.
  secret: ""
  # Owners whose login is a mail address in exactly one of these domains are told of their own servers.
  ownerDomains: []
  # Of the times in messages, such as Europe/Berlin. Empty: UTC.
  timezone: ""
  # The NetworkPolicy rules that lead to the destinations. Empty: ports 25, 443, 465 and 587 of any address.
  egress: []

# Whom owners can ask, such as "Platform team, extension 4711". Their page and the messages show it.
contact: ""

networkPolicy:
  enabled: true
  # Peers that may reach the metrics and the web page. Empty: none, except through `kubectl port-forward`.
  metricsFrom:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
  uiFrom: []
  # Where DNS queries may go. A cache in 169.254.0.0/16 is allowed too, unless the list is empty. Add a cache at any
  # other address as an ipBlock, or no message leaves.
  dnsTo:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: kube-system
  # The ports of the DNS pods, not those of their Service. OpenShift: 5353.
  dnsPorts: [53]
  apiServer:
    # The addresses of the Service `kubernetes` and of its endpoints. Empty: any address.
    cidrs: []
    ports: [443, 6443]
  # More egress rules, such as for a proxy.
  extraEgress: []

# The API server is always reached directly. If a URL has a password, set the variable from a Secret with extraEnv.
proxy:
  http: ""
  https: ""
  noProxy: [.svc, .cluster.local]

# A ConfigMap with the certificate authorities to trust for servers other than the API server, besides the public ones.
trustedCA:
  configMap: ""
  key: ca.crt

podDisruptionBudget: true
priorityClassName: ""
# Spread the replicas over these node labels where possible.
topologyKeys: [kubernetes.io/hostname, topology.kubernetes.io/zone]
nodeSelector: {}
# As with Cluster API, so that the managers still run in a cluster whose workers are all scaled away.
# A list of your own replaces this one, so repeat these entries in it.
tolerations:
  - {key: node-role.kubernetes.io/control-plane, effect: NoSchedule}
  - {key: node-role.kubernetes.io/master, effect: NoSchedule}
affinity: {}
podLabels: {}
podAnnotations: {}

# Where the platform assigns the ids, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65534
  runAsGroup: 65534
  fsGroup: 65534
  seccompProfile:
    type: RuntimeDefault

# What the managers send their requests with: fivespot, or kubernetes-asyncio, which needs more CPU time and memory.
client: fivespot

extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
