# Values far from the defaults, for the tests of the chart.
layout: split
namePrefix: spot
image:
  repository: registry.example.com:5000/platform/fivespot
  digest: sha256:0000000000000000000000000000000000000000000000000000000000000000
imagePullSecrets: [{name: registry}]
admissionPolicies:
  permittedKeys: [node-restriction.kubernetes.io/]
  extraBootstrapGroups: [metal.example.com]
  extraInfrastructureGroups: [metal.example.com]
  extraAccounts: ["team-b:own"]
serviceAccount:
  name: machines
  annotations: {example.com/owner: platform}
rbac:
  aggregateUserRoles: false
  extraRules:
    - {apiGroups: [metal.example.com], resources: [racks], verbs: [get, list, watch, create, delete]}
limits:
  shortestGrace: 1s
  maxActivationsPerHour: 6
  maxNamespaceActivationsPerHour: 60
  maxMachinesPerNamespace: 20
  maxDeletionsPerMinute: 1000000
metrics:
  certSecret: serving
  readers: ["monitoring:prometheus"]
monitoring:
  tokenSecret: scraping
networkPolicy:
  dnsPorts: [53, 5353]
  metricsFrom: []
  apiServer:
    cidrs: [192.0.2.0/28, "2001:db8::/64"]
  extraEgress:
    - {to: [{ipBlock: {cidr: 192.0.2.99/32}}], ports: [{port: 3128}]}
proxy:
  https: http://proxy.example.com:3128
trustedCA:
  configMap: authorities
priorityClassName: platform-critical
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: node-role.kubernetes.io/control-plane, effect: NoSchedule}]
podLabels: {team: platform}
client: kubernetes-asyncio
extraArgs: [--verbose]
ui:
  enabled: true
  actions: true
  certSecret: serving
calendarNamespaces: [team-a]
workloadAccess:
  namespaces: [team-a]
  servers: ["https://prod.hosted.svc:30443"]
  kataNamespaces: [kata]
  egress: {to: [{ipBlock: {cidr: 198.51.100.0/24}}], ports: [{port: 30443}]}
exchangeData: |
  {"code": "XOWN", "name": "Our own", "release": "draft", "timezone": "Europe/Zurich", "lastDate": "2035-12-31",
   "weeks": {"2026-01-01": {"mon-fri": "08:00-16:30"}}, "dates": {}}
prometheus:
  maxQueriesPerNamespace: 5
  endpoints:
    default:
      url: https://prometheus.monitoring.svc:9090
      credentialsSecret: serving
      namespaces: [team-a]
      headers: {X-Scope-OrgID: team-a|shared}
      parameters: {dedup: "true", extra_label: [team=a, "site=b c"]}
      egress: {to: [{ipBlock: {cidr: 192.0.2.90/32}}], ports: [{port: 9090}]}
contact: "Platform team: extension 4711"
messages:
  secret: destinations
  ownerDomains: [example.com, lab.example.com]
  timezone: Europe/Berlin
  egress: [{to: [{ipBlock: {cidr: 192.0.2.25/32}}], ports: [{port: 2525}]}]
