# Servers that join a k0s cluster over SSH at night, two at a time, and are back at 07:00: k0smotron 2.0 or newer.
# It needs a Cluster "prod" and a Secret with the private key, labelled so that clusterctl move takes it along:
#   kubectl create secret generic lab-ssh --from-file=value=KEYFILE
#   kubectl label secret lab-ssh clusterctl.cluster.x-k8s.io/move=
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: TimeBasedSpotSchedule
metadata:
  name: lab-nights
spec:
  timezone: Europe/London
  windows:
    - days: [mon-fri]
      start: "19:00"
      end: "07:00"
---
apiVersion: 5spot.finos.org/v1alpha1
kind: ScheduledMachineSet
metadata:
  name: lab
spec:
  maxStarting: 2
  template:
    spec:
      clusterName: prod
      schedule:
        apiVersion: spotschedules.5spot.finos.org/v1alpha1
        kind: TimeBasedSpotSchedule
        name: lab-nights
      handback:
        deadline: 0s
        enforceOnHost: true
      nodeTaints: [{key: example.com/lent, effect: NoSchedule}]
      bootstrapSpec:
        apiVersion: bootstrap.cluster.x-k8s.io/v1beta2
        kind: K0sWorkerConfig
        spec:
          version: v1.34.4+k0s.0
      infrastructureSpec:
        apiVersion: infrastructure.cluster.x-k8s.io/v1beta2
        kind: RemoteMachine
        spec:
          port: 22
          user: admin
          useSudo: true
          sshKeyRef:
            name: lab-ssh
  hosts:
    - {name: lab-1, hostID: SN-4711, labels: {rack: a}, infrastructure: {address: 192.0.2.41}, priority: 90}
    - {name: lab-2, hostID: SN-4712, labels: {rack: a}, infrastructure: {address: 192.0.2.42}}
    - {name: lab-3, hostID: SN-4713, labels: {rack: b}, infrastructure: {address: 192.0.2.43, port: 2222}}
