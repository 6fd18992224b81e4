# Racks join a kubeadm cluster half an hour after New York closes, and are back an hour before it opens.
# They are not lent at the end of a year. The guide is docs/guides/lend-outside-trading.md.
# It needs a Cluster "prod" and a Secret with the private key, labelled so that clusterctl move takes it along:
#   kubectl create secret generic racks-ssh --from-file=value=KEYFILE
#   kubectl label secret racks-ssh clusterctl.cluster.x-k8s.io/move=
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: CapitalMarketsSchedule
metadata: {name: nyse}
spec:
  exchange: XNYS
  leadTime: 1h            # the margin before the opening
  lagTime: 30m            # the margin after the close
---
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: ChangeFreezeSchedule
metadata: {name: year-end}
spec:
  timezone: America/New_York
  # From 30 December to 2 January, every year. DTEND is the first day after the freeze.
  calendar: |
    BEGIN:VCALENDAR
    BEGIN:VEVENT
    UID:year-end
    SUMMARY:year end
    DTSTART;VALUE=DATE:20261230
    DTEND;VALUE=DATE:20270103
    RRULE:FREQ=YEARLY
    END:VEVENT
    END:VCALENDAR
---
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: CompositeSchedule
metadata: {name: after-hours}
spec:
  not: [{kind: CapitalMarketsSchedule, name: nyse}]
  all: [{kind: ChangeFreezeSchedule, name: year-end}]  # active outside its freezes
---
apiVersion: 5spot.finos.org/v1alpha1
kind: ScheduledMachineSet
metadata: {name: racks}
spec:
  template:
    spec:
      clusterName: prod
      schedule: {apiVersion: spotschedules.5spot.finos.org/v1alpha1, kind: CompositeSchedule, name: after-hours}
      handback: {deadline: 0s, enforceOnHost: true, announce: true}
      gracefulShutdownTimeout: 0s
      owners: {users: [equities@example.com]}
      nodeTaints: [{key: example.com/lent, effect: NoSchedule}]
      machineTemplate:
        labels: {node.cluster.x-k8s.io/pool: racks}
      bootstrapSpec:
        apiVersion: bootstrap.cluster.x-k8s.io/v1beta2
        kind: KubeadmConfig
        spec:
          joinConfiguration:
            nodeRegistration:
              criSocket: unix:///run/containerd/containerd.sock
              kubeletExtraArgs:
                - {name: fail-swap-on, value: "false"}
      infrastructureSpec:
        apiVersion: infrastructure.cluster.x-k8s.io/v1beta2
        kind: RemoteMachine
        spec:
          user: lending
          useSudo: true
          sshKeyRef: {name: racks-ssh}
  hosts:
    - {name: rack-1, hostID: SN-7001, infrastructure: {address: 192.0.2.71}}
