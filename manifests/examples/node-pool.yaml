# Five more nodes at night: an existing MachineDeployment follows a schedule. Leave `replicas` out of its own manifest.
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: TimeBasedSpotSchedule
metadata:
  name: nights
spec:
  timezone: Europe/Berlin
  windows:
    - {days: [mon-fri], start: "20:00", end: "06:00"}
---
apiVersion: 5spot.finos.org/v1alpha1
kind: ScheduledCapacity
metadata:
  name: batch
spec:
  schedule: {apiVersion: spotschedules.5spot.finos.org/v1alpha1, kind: TimeBasedSpotSchedule, name: nights}
  scaleTargetRef: {apiVersion: cluster.x-k8s.io/v1beta2, kind: MachineDeployment, name: batch}
  capacity:
    activeValue: 5
