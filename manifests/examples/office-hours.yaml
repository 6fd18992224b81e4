# A machine for the working day in Berlin, up from 07:45 so that it is ready at eight.
# The machine needs a Secret with the private key, labelled so that clusterctl move takes it along:
#   kubectl create secret generic build-worker-ssh --from-file=value=KEYFILE
#   kubectl label secret build-worker-ssh clusterctl.cluster.x-k8s.io/move=
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: TimeBasedSpotSchedule
metadata:
  name: office-hours
spec:
  timezone: Europe/Berlin
  windows:
    - days: [mon-thu]
      start: "08:00"
      end: "18:30"
    - days: [fri]
      start: "08:00"
      end: "16:00"
  exceptions:
    - date: "2027-05-06"
    - date: "2027-12-24"
      windows:
        - start: "08:00"
          end: "12:00"
  leadTime: 15m
---
apiVersion: 5spot.finos.org/v1beta1
kind: ScheduledMachine
metadata:
  name: build-worker
spec:
  schedule:
    apiVersion: spotschedules.5spot.finos.org/v1alpha1
    kind: TimeBasedSpotSchedule
    name: office-hours
  clusterName: prod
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
      address: 192.0.2.10
      port: 22
      user: admin
      useSudo: true
      sshKeyRef:
        name: build-worker-ssh
  machineTemplate:
    labels:
      node-role.kubernetes.io/build: ""
  gracefulShutdownTimeout: 10m
  nodeDrainTimeout: 5m
