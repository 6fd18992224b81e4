# Flux compares status.observedGeneration by itself, then evaluates `failed`, then `current`.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: selected-by-label
spec:
  healthCheckExprs:
    - apiVersion: 5spot.finos.org/v1beta1
      kind: ScheduledMachine
      failed: status.phase == 'Error' || status.conditions.exists(c, c.type == 'Stalled' && c.status == 'True')
      current: >-
        status.conditions.exists(c, c.type in ['Ready', 'Paused'] && c.status == 'True'
        || c.type == 'Ready' && c.reason == 'GracePeriodActive')
    - apiVersion: 5spot.finos.org/v1alpha1
      kind: ScheduledMachineSet
      failed: >-
        status.conditions.exists(c, c.type == 'Stalled' && c.status == 'True'
        || c.type == 'Ready' && c.reason == 'HostsInTrouble' && status.late + status.notLaunchable > 0)
      current: status.conditions.exists(c, c.type == 'Ready' && (c.status == 'True' || c.reason == 'GracePeriodActive'))
    - apiVersion: 5spot.finos.org/v1alpha1
      kind: ScheduledCapacity
      failed: status.conditions.exists(c, c.type == 'Stalled' && c.status == 'True')
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
    - apiVersion: spotschedules.5spot.finos.org/v1alpha1
      kind: CapitalMarketsSchedule
      failed: status.conditions.exists(c, c.type == 'Ready' && c.reason == 'InvalidSpec')
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
    - apiVersion: spotschedules.5spot.finos.org/v1alpha1
      kind: ChangeFreezeSchedule
      failed: status.conditions.exists(c, c.type == 'Ready' && c.reason == 'InvalidSpec')
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
    - apiVersion: spotschedules.5spot.finos.org/v1alpha1
      kind: CompositeSchedule
      failed: status.conditions.exists(c, c.type == 'Ready' && c.reason == 'InvalidSpec')
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
    - apiVersion: spotschedules.5spot.finos.org/v1alpha1
      kind: ManualSchedule
      failed: status.conditions.exists(c, c.type == 'Ready' && c.reason == 'InvalidSpec')
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
    - apiVersion: spotschedules.5spot.finos.org/v1alpha1
      kind: MirroredSchedule
      failed: status.conditions.exists(c, c.type == 'Ready' && c.reason == 'InvalidSpec')
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
    - apiVersion: spotschedules.5spot.finos.org/v1alpha1
      kind: PrometheusSchedule
      failed: status.conditions.exists(c, c.type == 'Ready' && c.reason == 'InvalidSpec')
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
    - apiVersion: spotschedules.5spot.finos.org/v1alpha1
      kind: TimeBasedSpotSchedule
      failed: status.conditions.exists(c, c.type == 'Ready' && c.reason == 'InvalidSpec')
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
