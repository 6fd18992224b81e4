# Open while the New York Stock Exchange is. The dates reach through 2027, and after that every weekday is open: add
# the next year's dates in time. To lend servers while the exchange is closed, see trading-floor.yaml.
# The machine needs a Secret with the private key, labelled so that clusterctl move takes it along:
#   kubectl create secret generic pricing-worker-ssh --from-file=value=KEYFILE
#   kubectl label secret pricing-worker-ssh clusterctl.cluster.x-k8s.io/move=
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: CapitalMarketsSchedule
metadata:
  name: new-york-exchange
spec:
  timezone: America/New_York
  sessions:
    - days: [mon-fri]
      start: "09:30"
      end: "16:00"
  holidays:
    - "2026-12-25"
    - "2027-01-01"
    - "2027-01-18"
    - "2027-02-15"
    - "2027-03-26"
    - "2027-05-31"
    - "2027-06-18"
    - "2027-07-05"
    - "2027-09-06"
    - "2027-11-25"
    - "2027-12-24"
  earlyCloses:
    - date: "2026-12-24"
      close: "13:00"
    - date: "2027-11-26"
      close: "13:00"
---
apiVersion: 5spot.finos.org/v1beta1
kind: ScheduledMachine
metadata:
  name: pricing-worker
spec:
  schedule:
    apiVersion: spotschedules.5spot.finos.org/v1alpha1
    kind: CapitalMarketsSchedule
    name: new-york-exchange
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
      address: 192.0.2.20
      port: 22
      user: admin
      useSudo: true
      sshKeyRef:
        name: pricing-worker-ssh
  gracefulShutdownTimeout: 5m
