up:
  status: Active Ready=True MachineReady
  why: exit=0 AsWanted ScheduleActive
  tree: Active ok
  doctor: exit=0
  top: lent
  report: activations=1
  ui: up
down:
  status: Inactive Ready=True ScheduleInactive
  why: exit=0 AsWanted ScheduleInactive
  tree: Inactive ok
  doctor: exit=0
  top: back
  report: ''
  ui: down
returned:
  status: Inactive Ready=True ScheduleInactive
  why: exit=0 AsWanted ScheduleInactive
  tree: Inactive ok
  doctor: exit=0
  top: back
  report: activations=1 handbacks=1
  ui: down
starting:
  status: Active Ready=False MachineCreated
  why: exit=1 NotAsWanted ScheduleActive
  tree: Active not-ok
  doctor: exit=0
  top: changing
  report: activations=1
  ui: starting
grace:
  status: ShuttingDown Ready=False GracePeriodActive
  why: exit=1 NotAsWanted ScheduleInactive
  tree: ShuttingDown not-ok
  doctor: exit=0
  top: lent
  report: activations=1
  ui: grace
draining:
  status: ShuttingDown Ready=False NodeDraining
  why: exit=1 NotAsWanted ScheduleInactive
  tree: ShuttingDown not-ok
  doctor: exit=0
  top: changing
  report: activations=1
  ui: draining
disabled:
  status: Disabled Ready=True ScheduleDisabled
  why: exit=0 AsWanted ScheduleDisabled
  tree: Disabled ok
  doctor: exit=0
  top: back
  report: activations=1 handbacks=1
  ui: down
killed:
  status: Terminated Ready=True KillSwitchActivated
  why: exit=0 AsWanted KillSwitchActivated
  tree: Terminated ok
  doctor: exit=0
  top: back
  report: activations=1 handbacks=1
  ui: down
reclaimed:
  status: Inactive Ready=True Reclaimed
  why: exit=0 AsWanted Reclaimed
  tree: Inactive ok
  doctor: exit=0
  top: back
  report: activations=1 handbacks=1
  ui: down
reclaimed-in-grace:
  status: ShuttingDown Ready=False GracePeriodActive
  why: exit=1 NotAsWanted Reclaimed
  tree: ShuttingDown not-ok
  doctor: exit=0
  top: lent
  report: activations=1
  ui: grace
being-deleted:
  status: ShuttingDown Ready=False NodeDraining
  why: exit=1 NotAsWanted Deletion
  tree: ShuttingDown not-ok
  doctor: exit=0
  top: changing
  report: activations=1
  ui: draining
held-up:
  status: Active Ready=True MachineReady
  why: exit=0 AsWanted ScheduleActive
  tree: Active ok
  doctor: exit=0 warning:HeldForever
  top: held
  report: activations=1
  ui: up Held
held-down:
  status: Pending Ready=False Paused
  why: exit=1 NotAsWanted ScheduleActive
  tree: Pending not-ok
  doctor: exit=0 warning:HeldForever
  top: held
  report: activations=1
  ui: down Held
held-past-close:
  status: ShuttingDown Ready=False Paused
  why: exit=1 NotAsWanted ScheduleInactive HeldPastClose
  tree: ShuttingDown not-ok
  doctor: exit=1 error:HandbackLate warning:HeldForever
  top: with a problem
  report: activations=1 handbacks=1 lateHandbacks=1
  ui: up Late Held
cluster-paused:
  status: Active Ready=True MachineReady
  why: exit=0 AsWanted ScheduleActive
  tree: Active ok
  doctor: exit=0
  top: held
  report: activations=1
  ui: up Held
late-start:
  status: Active Ready=False MachineCreated
  why: exit=1 NotAsWanted ScheduleActive NotReadyInTime
  tree: Active not-ok
  doctor: exit=1 error:MachineStuck
  top: with a problem
  report: activations=1 lateStarts=1
  ui: starting Late
node-lost:
  status: Active Ready=False MachineCreated
  why: exit=1 NotAsWanted ScheduleActive NodeLost
  tree: Active not-ok
  doctor: exit=1 error:MachineStuck
  top: with a problem
  report: activations=1
  ui: starting Late
not-back:
  status: ShuttingDown Ready=False NodeDraining
  why: exit=1 NotAsWanted ScheduleInactive HandbackOverdue
  tree: ShuttingDown not-ok
  doctor: exit=1 error:HandbackLate
  top: with a problem
  report: activations=1 handbacks=1 lateHandbacks=1
  ui: draining Late
teardown-fails:
  status: ShuttingDown Ready=False DeletionStalled
  why: exit=1 NotAsWanted ScheduleInactive HandbackOverdue
  tree: ShuttingDown not-ok
  doctor: exit=1 error:HandbackLate
  top: with a problem
  report: activations=1 handbacks=1 lateHandbacks=1
  ui: error Late Failed
provisioning-fails:
  status: Active Ready=False ProvisioningStalled
  why: exit=1 NotAsWanted ScheduleActive
  tree: Active not-ok
  doctor: exit=1 error:MachineFailed
  top: with a problem
  report: activations=1
  ui: error Failed
kind-missing:
  status: Error Ready=False MachineCreationFailed
  why: exit=1 NotAsWanted ScheduleActive
  tree: Error not-ok
  doctor: exit=1 error:MachineFailed
  top: with a problem
  report: activations=1
  ui: error Failed NotLaunchable
kind-missing-by-day:
  status: Inactive Ready=True ScheduleInactive
  why: exit=1 NotAsWanted ScheduleInactive
  tree: Inactive not-ok
  doctor: exit=1 error:NotLaunchable
  top: with a problem
  report: ''
  ui: down NotLaunchable
cluster-missing:
  status: Pending Ready=False ClusterNotFound
  why: exit=1 NotAsWanted ScheduleActive
  tree: Pending not-ok
  doctor: exit=1 error:NotLaunchable
  top: with a problem
  report: activations=1
  ui: starting NotLaunchable Pending
unknown-field:
  status: Active Ready=True MachineReady
  why: exit=0 AsWanted ScheduleActive
  tree: Active not-ok
  doctor: exit=0 warning:NotLaunchable
  top: with a problem
  report: activations=1
  ui: up UnknownFields
schedule-missing:
  status: Inactive Ready=False ProviderNotFound
  why: exit=1 NotAsWanted ScheduleInactive
  tree: Inactive not-ok
  doctor: exit=1 error:MachineFailed
  top: with a problem
  report: ''
  ui: down NoVerdict
schedule-fails:
  status: Active Ready=False ProviderNotReady
  why: exit=1 NotAsWanted ScheduleActive
  tree: Active not-ok
  doctor: exit=1 error:MachineFailed
  top: with a problem
  report: activations=1
  ui: up NoVerdict
schedule-fails-held:
  status: Active Ready=False ProviderNotReady
  why: exit=1 NotAsWanted ScheduleActive
  tree: Active not-ok
  doctor: exit=1 error:MachineFailed warning:HeldForever
  top: with a problem
  report: activations=1
  ui: up NoVerdict Held
schedule-unreadable:
  status: Active Ready=Unknown ProviderUnreadable
  why: exit=1 NotAsWanted ScheduleActive
  tree: Active not-ok
  doctor: exit=1 error:MachineFailed
  top: with a problem
  report: activations=1
  ui: up NoVerdict
machines-unreadable:
  status: Active Ready=Unknown MachineUnreadable
  why: exit=1 NotAsWanted ScheduleActive
  tree: Active not-ok
  doctor: exit=1 error:MachineFailed
  top: with a problem
  report: activations=1
  ui: unknown Unreadable
at-risk:
  status: Active Ready=True MachineReady
  why: exit=0 AsWanted ScheduleActive HandbackAtRisk
  tree: Active not-ok
  doctor: exit=0 warning:HandbackAtRisk
  top: with a problem
  report: activations=1
  ui: up HandbackAtRisk
not-armed:
  status: Active Ready=True MachineReady
  why: exit=1 NotAsWanted ScheduleActive
  tree: Active not-ok
  doctor: exit=1 error:WorkloadAccessFailed
  top: with a problem
  report: activations=1
  ui: up WorkloadAccessFailed
workload-unreachable:
  status: Active Ready=True MachineReady
  why: exit=1 NotAsWanted ScheduleActive
  tree: Active not-ok
  doctor: exit=1 error:WorkloadAccessFailed
  top: with a problem
  report: activations=1
  ui: up WorkloadAccessFailed
node-returned:
  status: Inactive Ready=True ScheduleInactive
  why: exit=1 NotAsWanted ScheduleInactive HandbackOverdue
  tree: Inactive not-ok
  doctor: exit=1 error:HandbackLate
  top: with a problem
  report: activations=1 handbacks=1
  ui: draining Late
edit-unseen:
  status: Active Ready=True MachineReady
  why: exit=1 NotAsWanted ScheduleActive
  tree: Active not-ok
  doctor: exit=1 error:MachineIgnored
  top: changing
  report: activations=1
  ui: up
set-up:
  status: Active Ready=True HostsSettled
  why: exit=0 AsWanted
  tree: Active ok
  doctor: exit=0
  top: lent
  report: activations=2
  counts: wanted=2 ready=2
set-down:
  status: Inactive Ready=True HostsSettled
  why: exit=0 AsWanted
  tree: Inactive ok
  doctor: exit=0
  top: back
  report: ''
  counts: ''
set-grace:
  status: Inactive Ready=False GracePeriodActive
  why: exit=1 NotAsWanted
  tree: Inactive not-ok
  doctor: exit=0
  top: changing
  report: activations=2
  counts: ''
set-held:
  status: Active Ready=True HostsPaused
  why: exit=0 AsWanted
  tree: Active ok
  doctor: exit=0 warning:HeldForever
  top: held
  report: activations=2
  counts: wanted=2 ready=2
set-not-back:
  status: Inactive Ready=False HostsInTrouble
  why: exit=1 NotAsWanted
  tree: Inactive not-ok
  doctor: exit=1 error:HandbackLate warning:SameInfrastructure
  top: with a problem
  report: activations=2 handbacks=2 lateHandbacks=2
  counts: late=2 a:HandbackOverdue b:HandbackOverdue
set-host-fails:
  status: Active Ready=False HostsInTrouble
  why: exit=1 NotAsWanted
  tree: Active not-ok
  doctor: exit=1 error:MachineFailed
  top: with a problem
  report: activations=2
  counts: wanted=2 ready=1 b:ProvisioningStalled
set-cluster-missing:
  status: Inactive Ready=False HostsInTrouble
  why: exit=1 NotAsWanted
  tree: Inactive not-ok
  doctor: exit=1 error:NotLaunchable
  top: with a problem
  report: ''
  counts: notLaunchable=2 a:ClusterNotFound b:ClusterNotFound
set-schedule-missing:
  status: Inactive Ready=False HostsChanging
  why: exit=1 NotAsWanted
  tree: Inactive not-ok
  doctor: exit=1 error:MachineFailed
  top: with a problem
  report: ''
  counts: a:ProviderNotFound b:ProviderNotFound
set-schedule-fails:
  status: Active Ready=False ProviderNotReady
  why: exit=1 NotAsWanted
  tree: Active not-ok
  doctor: exit=1 error:MachineFailed
  top: with a problem
  report: activations=2
  counts: wanted=2 ready=2 a:ProviderNotReady b:ProviderNotReady
capacity-up:
  status: Active Ready=True ScheduleActive
  why: exit=0 AsWanted
  tree: Active ok
  doctor: exit=0
  top: lent
  report: activations=1
  ui: up
capacity-down:
  status: Inactive Ready=True ScheduleInactive
  why: exit=0 AsWanted
  tree: Inactive ok
  doctor: exit=0
  top: back
  report: activations=1 handbacks=1
  ui: down
capacity-target-missing:
  status: Pending Ready=False TargetNotFound
  why: exit=1 NotAsWanted
  tree: Pending not-ok
  doctor: exit=1 error:FleetObjectInTrouble
  top: with a problem
  report: activations=1
  ui: starting NotLaunchable Pending
capacity-schedule-missing:
  status: Pending Ready=False ProviderNotFound
  why: exit=1 NotAsWanted
  tree: Pending not-ok
  doctor: exit=1 error:FleetObjectInTrouble
  top: with a problem
  report: ''
  ui: down NoVerdict Pending
