# A server that keeps its operating system and joins over SSH at night: k0smotron 2.0 or newer.
# It needs a Cluster "prod" and a Secret with the private key, labelled so that clusterctl move takes it along:
#   kubectl create secret generic desk-1-ssh --from-file=value=KEYFILE
#   kubectl label secret desk-1-ssh clusterctl.cluster.x-k8s.io/move=
# Read the traps in docs/reference/cluster-api.md.
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: TimeBasedSpotSchedule
metadata:
  name: desk-nights
spec:
  timezone: Europe/London
  windows:
    - days: [mon-fri]
      start: "20:00"
      end: "06:00"
---
apiVersion: 5spot.finos.org/v1beta1
kind: ScheduledMachine
metadata:
  name: desk-1
spec:
  clusterName: prod
  schedule:
    apiVersion: spotschedules.5spot.finos.org/v1alpha1
    kind: TimeBasedSpotSchedule
    name: desk-nights
  gracefulShutdownTimeout: 0s
  nodeDrainTimeout: 10m
  nodeTaints:
    - key: example.com/lent
      effect: NoSchedule
  bootstrapSpec:
    apiVersion: bootstrap.cluster.x-k8s.io/v1beta2
    kind: K0sWorkerConfig
    spec:
      version: v1.34.4+k0s.0
  infrastructureSpec:
    apiVersion: infrastructure.cluster.x-k8s.io/v1beta2
    kind: RemoteMachine
    spec:
      address: 192.0.2.30
      port: 22
      user: admin
      useSudo: true
      sshKeyRef:
        name: desk-1-ssh
