# Flux compares status.observedGeneration by itself, then evaluates `failed`, then `current`.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: selected-by-label
spec:
  healthCheckExprs:
    # The same two expressions for all three kinds.
    - apiVersion: 5spot.finos.org/v1beta1
      kind: ScheduledMachine
      failed: >-
        status.conditions.exists(c, c.type in ['Stalled', 'Late'] && c.status == 'True'
        || c.type == 'Launchable' && c.status == 'False' && c.reason != 'UnknownFields'
        || c.type in ['ChildClusterReachable', 'NodeTainted', 'KataConfigured', 'ReclaimArmed'] && c.status == 'False'
        || c.type == 'MachineReady' && c.status == 'Unknown'
        || c.type == 'Ready' && (c.reason in ['HostsInTrouble', 'TargetUnreachable'] || status.phase == 'Error'))
      current: >-
        status.conditions.exists(c, c.type == 'Paused' && c.status == 'True'
        || c.type == 'Ready' && (c.reason in ['GracePeriodActive', 'HostsPaused', 'Stopped']
        || c.status == 'True' && !status.conditions.exists(r, r.type == 'Reconciling' && r.status == 'True')))
    - apiVersion: 5spot.finos.org/v1alpha1
      kind: ScheduledMachineSet
      failed: >-
        status.conditions.exists(c, c.type in ['Stalled', 'Late'] && c.status == 'True'
        || c.type == 'Launchable' && c.status == 'False' && c.reason != 'UnknownFields'
        || c.type in ['ChildClusterReachable', 'NodeTainted', 'KataConfigured', 'ReclaimArmed'] && c.status == 'False'
        || c.type == 'MachineReady' && c.status == 'Unknown'
        || c.type == 'Ready' && (c.reason in ['HostsInTrouble', 'TargetUnreachable'] || status.phase == 'Error'))
      current: >-
        status.conditions.exists(c, c.type == 'Paused' && c.status == 'True'
        || c.type == 'Ready' && (c.reason in ['GracePeriodActive', 'HostsPaused', 'Stopped']
        || c.status == 'True' && !status.conditions.exists(r, r.type == 'Reconciling' && r.status == 'True')))
    - apiVersion: 5spot.finos.org/v1alpha1
      kind: ScheduledCapacity
      failed: >-
        status.conditions.exists(c, c.type in ['Stalled', 'Late'] && c.status == 'True'
        || c.type == 'Launchable' && c.status == 'False' && c.reason != 'UnknownFields'
        || c.type in ['ChildClusterReachable', 'NodeTainted', 'KataConfigured', 'ReclaimArmed'] && c.status == 'False'
        || c.type == 'MachineReady' && c.status == 'Unknown'
        || c.type == 'Ready' && (c.reason in ['HostsInTrouble', 'TargetUnreachable'] || status.phase == 'Error'))
      current: >-
        status.conditions.exists(c, c.type == 'Paused' && c.status == 'True'
        || c.type == 'Ready' && (c.reason in ['GracePeriodActive', 'HostsPaused', 'Stopped']
        || c.status == 'True' && !status.conditions.exists(r, r.type == 'Reconciling' && r.status == 'True')))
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
