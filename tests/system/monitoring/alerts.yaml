# Cases for promtool. Series have one sample a minute, in promtool's notation: `1x5` is six ones, `0+2x5` counts up in
# twos, `_` is a missed scrape. They belong to the manager `a` of job `fivespot` unless they say otherwise.
#
#   quiet: minutes at which the alert must not fire
#   fires: the minute at which it must, with exactly this description

- alert: FivespotDown
  series: {fivespot_controller_info: 1x9 stale _x9 1x5}
  quiet: [5, 14, 21]
  fires: {15: Prometheus has had no metrics of fivespot for 5 minutes. Machines may not follow their schedules.}

- alert: FivespotDown
  series: # One Deployment of the split layout is gone, and the other replaces its pod.
    fivespot_controller_info: 1x2 stale
    fivespot_controller_info{instance="b"}: _x4 1x22
    fivespot_controller_info{job="providers"}: 1x9 stale _x9 1x5
  quiet: [9, 14, 21]
  fires: {15: Prometheus has had no metrics of providers for 5 minutes. Machines may not follow their schedules.}
  labels: {job: providers}

- alert: FivespotDown
  series: # One job scrapes two Deployments and a foreign controller. Only the manager of sets goes on.
    fivespot_controller_info: 1x6 stale _x9 1x5
    fivespot_machines_active: 0x6 stale _x9 0x5
    leader_election_master_status{name="machines"}: 1x6 stale _x9 1x5
    fivespot_controller_info{instance="b"}: 1x22
    leader_election_master_status{instance="b",name="sets"}: 1x22
    leader_election_master_status{instance="c",name="foreign"}: 1x2 stale
  quiet: [11, 17]
  fires:
    12: Prometheus has had no metrics of the managers of Lease machines in fivespot for 5 minutes. Machines may not follow their schedules.
  labels: {job: fivespot, name: machines}

- alert: FivespotDown
  series: # The same without leader election.
    fivespot_controller_info: 1x6 stale _x9 1x5
    fivespot_machines_active: 0x6 stale _x9 0x5
    fivespot_controller_info{instance="b"}: 1x22
  quiet: [11, 17]
  fires: {12: Prometheus has had no metrics of fivespot for 5 minutes. Machines may not follow their schedules.}
  labels: {job: fivespot}

- alert: FivespotNoLeader
  series: # Another Deployment of the same job has a leader.
    fivespot_controller_info: 1x15
    fivespot_is_leader: 1x3 0x6 1x3
    leader_election_master_status{name="machines"}: 1x3 0x6 1x3
    fivespot_controller_info{instance="b"}: 1x15
    fivespot_is_leader{instance="b"}: 1x15
    leader_election_master_status{instance="b",name="sets"}: 1x15
    leader_election_master_status{instance="c",name="foreign"}: 0x15
  quiet: [6, 11]
  fires: {7: All managers of Lease machines have been on standby for 3 minutes. Machines may not follow their schedules.}
  labels: {job: fivespot, name: machines}

- alert: FivespotMachineRemovalStuck
  series: &outage # One server is back in time to be seen. Then the controller is away for half an hour.
    fivespot_machines_active: 3x9 stale _x29 0x5
    fivespot_machine_late{namespace="team",name="back",reason="HandbackOverdue"}: _x2 1x2 stale
    fivespot_machine_late{namespace="team",name="stuck",reason="HandbackOverdue"}: _x2 1x7 stale
    fivespot_machine_late{namespace="team",name="held",reason="HeldPastClose"}: _x2 1x7 stale
    fivespot_machine_not_confirmed{namespace="team",name="silent"}: _x2 1x7 stale
  quiet: [1, 41]
  fires: {40: "ScheduledMachine team/stuck should be gone and is not."}
  labels: {job: fivespot, namespace: team, name: stuck}

- alert: FivespotHandbackNotConfirmed
  series: *outage
  quiet: [1, 41]
  fires: {40: "The cluster's jobs may still run on the server of ScheduledMachine team/silent."}
  labels: {job: fivespot, namespace: team, name: silent}

- alert: FivespotMachineHeldPastClose
  series: *outage
  quiet: [1, 41]
  fires: {40: "ScheduledMachine team/held is kept by a hold, a pause or the global pause."}
  labels: {job: fivespot, namespace: team, name: held}

- alert: FivespotNoLeader
  series:
    fivespot_is_leader: 1x4 0x20
    fivespot_is_leader{instance="b"}: 0x5 1x9 0x4 1x3 # takes over after a minute
  quiet: [5, 12, 18, 21]
  fires: {19: All managers have been on standby for 3 minutes. Machines may not follow their schedules.}
  labels: {job: fivespot}

- alert: FivespotAdmissionPolicyMissing
  series:
    fivespot_admission_policy_bound{policy="users"}: 0x6 1x5
    fivespot_admission_policy_bound{policy="manager"}: 1x12
  quiet: [4, 7]
  fires: {5: "The ValidatingAdmissionPolicy users is missing, not bound or does not deny."}
  labels: {job: fivespot, policy: users}

- alert: FivespotMachinesInError
  series: # A change of leader does not restart the wait.
    fivespot_machines_by_phase{phase="Error"}: 2x4 stale
    fivespot_machines_by_phase{phase="Error",instance="b"}: _x5 2x6 stale
    fivespot_machines_by_phase{phase="Active"}: 50x20
  quiet: [9, 13]
  fires: {10: 2 ScheduledMachines are in phase Error.}
  labels: {job: fivespot}

- alert: FivespotMachineUnprotected
  series:
    fivespot_machine_unprotected{namespace="ours",exported_namespace="team",name="desk",reason="AgentStopped"}: _x5 1x4 stale
  quiet: [4, 13]
  fires: {5: "The owner's programs would not take back the host of ScheduledMachine team/desk."}
  labels: {job: fivespot, namespace: team, name: desk}

- alert: FivespotWorkloadAccessFailing
  series:
    fivespot_machines_without_access{namespace="team",reason="Unauthorized"}: 3x8 stale
  quiet: [4, 10]
  fires: {5: "3 ScheduledMachines in team have no access to their workload cluster: Unauthorized."}
  labels: {job: fivespot, namespace: team, reason: Unauthorized}

- alert: FivespotMachineStartStuck
  series: &late
    fivespot_machine_late{namespace="team",name="slow",reason="NotReadyInTime"}: _x5 1x4 stale
    fivespot_machine_late{namespace="team",name="slow",reason="NotReadyInTime",instance="b"}: _x11 1x4 stale
    fivespot_machine_late{namespace="team",name="lost",reason="NodeLost"}: _x5 1x10 stale
    fivespot_machine_late{namespace="team",name="blip",reason="NodeLost"}: _x5 1x1 stale
    fivespot_machine_late{namespace="team",name="off",reason="NodeLost"}: _x5 1x10 stale
    fivespot_machine_silent{namespace="team",name="off"}: _x5 1x12 stale
    fivespot_machine_late{namespace="team",name="stuck",reason="HandbackOverdue"}: _x5 1x10 stale
    # Scraped without honor_labels.
    fivespot_machine_late{namespace="ours",exported_namespace="team",name="held",reason="HeldPastClose"}: _x5 1x10 stale
  quiet: [4, 19]
  fires: {10: "ScheduledMachine team/slow is desired and was not ready in time."}
  labels: {job: fivespot, namespace: team, name: slow}

- alert: FivespotMachineNodeLost
  series: *late
  quiet: [9, 19]
  fires: {10: "ScheduledMachine team/lost was ready and is not any more."}
  labels: {job: fivespot, namespace: team, name: lost}

- alert: FivespotMachineRemovalStuck
  series: *late
  quiet: [4, 19]
  fires: {5: "ScheduledMachine team/stuck should be gone and is not."}
  labels: {job: fivespot, namespace: team, name: stuck}

- alert: FivespotHandbackNotConfirmed
  series:
    fivespot_machine_not_confirmed{namespace="team",name="silent",reason="NoReceipt"}: _x5 1x10 stale
    fivespot_machine_not_confirmed{namespace="team",name="off",reason="HostSilent"}: _x2 1x20
  quiet: [4, 19]
  fires: {5: "The cluster's jobs may still run on the server of ScheduledMachine team/silent."}
  labels: {job: fivespot, namespace: team, name: silent}

- alert: FivespotMachineRemovalStuck
  series:
    fivespot_machine_late{namespace="team",name="stuck",reason="TeardownOverdue"}: _x5 1x10 stale
  quiet: [4, 19]
  fires: {5: "ScheduledMachine team/stuck should be gone and is not."}
  labels: {job: fivespot, namespace: team, name: stuck}

- alert: FivespotMachineHeldPastClose
  series: *late
  quiet: [4, 19]
  fires: {5: "ScheduledMachine team/held is kept by a hold, a pause or the global pause."}
  labels: {job: fivespot, namespace: team, name: held}

- alert: FivespotMachinesReplacedOften
  series:
    fivespot_machine_replacements_total{namespace="team",reason="Lost"}: 1x60 2+1x4 6x70
  quiet: [63, 130]
  fires: {65: More than four machines in team were replaced within an hour (Lost).}
  labels: {job: fivespot, namespace: team, reason: Lost}

- alert: FivespotErrorsPersist
  series:
    fivespot_errors_total{error_type="slow"}: 1x5 2x5 3x5 4x5 5x5 6x5 7x20 # one object at its longest back-off
    fivespot_errors_total{error_type="burst"}: 0+100x10 1000x45
  quiet: [35, 50]
  fires: {36: Errors of type slow have recurred for 30 minutes.}
  labels: {job: fivespot, error_type: slow}

- alert: FivespotDeletionOverdue
  series: {fivespot_finalizer_cleanup_timeouts_total: 0x4 1x65 0x5} # ends with a restart
  quiet: [4, 66, 74]
  fires: {5: A deletion outlasted its time limit within the last hour. A machine may be left behind.}
  labels: {job: fivespot}

- alert: FivespotStopped
  series: {fivespot_stopped: 1x61 0x2}
  quiet: [59, 62]
  fires: {60: No schedule has created or deleted a machine for an hour.}
  labels: {job: fivespot}

- alert: FivespotMachinesNotLaunchable
  series:
    fivespot_machines_not_launchable{namespace="team",reason="VersionInvalid"}: 2x11 stale
  quiet: [9, 12]
  fires: {10: 2 ScheduledMachines in team are not launchable (VersionInvalid).}
  labels: {job: fivespot, namespace: team, reason: VersionInvalid}

- alert: FivespotHostsWaitingForBooking
  series:
    fivespot_set_hosts_waiting_for_booking{namespace="team",name="lab"}: 3x11 stale
  quiet: [9, 12]
  fires: {10: 3 hosts of the set team/lab are not lent until their bookings have ended.}
  labels: {job: fivespot, namespace: team, name: lab}

- alert: FivespotScheduleUnresolved
  series:
    fivespot_scheduled_machines_unresolved{namespace="team",kind="Toggle",reason="ProviderNotFound"}: 3x11 stale
  quiet: [9, 12]
  fires: {10: 3 ScheduledMachines in team get no verdict from their Toggle (ProviderNotFound) and stay as they are.}
  labels: {job: fivespot, namespace: team, kind: Toggle, reason: ProviderNotFound}

- alert: FivespotScheduleFlapping
  series:
    fivespot_manual_transitions_total{namespace="team",name="x"}: 0x59 0+1x12 12x60
    fivespot_time_based_transitions_total{namespace="team",name="x"}: 500x59 502x75
  quiet: [69, 130]
  fires: {71: ManualSchedule team/x changed more than ten times within an hour.}
  labels: {job: fivespot, namespace: team, name: x, kind: ManualSchedule}

- alert: FivespotQueueBacklog
  series:
    fivespot_controller_info: 1x20
    workqueue_depth{controller="machines"}: 500x16 0x3
    workqueue_depth{controller="flip"}: 0x9 9000x8 0
    workqueue_depth{controller="certificates",job="cert-manager"}: 500x20
  quiet: [14, 17]
  fires: {15: 500 objects are waiting for controller machines.}
  labels: {job: fivespot, controller: machines}

- alert: FivespotCacheNotSynced
  series:
    fivespot_informer_synced{resource="hosts"}: 0x11 1
    fivespot_informer_synced{resource="machines"}: 0 1x12
  quiet: [9, 12]
  fires: {10: The manager has not been able to list hosts for 10 minutes.}
  labels: {job: fivespot, resource: hosts}

- alert: FivespotUndecodableObjects
  series: # Both replicas see the same objects.
    fivespot_informer_undecodable_objects{resource="hosts"}: 2x11 0
    fivespot_informer_undecodable_objects{resource="hosts",instance="b"}: 2x11 0
  quiet: [9, 12]
  fires: {10: 2 objects of hosts cannot be decoded.}
  labels: {job: fivespot, resource: hosts}

- alert: FivespotApiRequestsFailing
  series:
    fivespot_controller_info: 1x25
    rest_client_requests_total{code="200"}: 0+40x25
    rest_client_requests_total{code="409"}: 0+40x25
    rest_client_requests_total{code="503"}: 0+10x15 150x9
    rest_client_requests_total{code="<error>"}: 0+10x15 150x9
    rest_client_requests_total{code="500",job="cert-manager"}: 0+99x25
  quiet: [10, 22]
  fires: {11: 20% of the requests of a fail.}
  labels: {job: fivespot, instance: a}

- alert: FivespotEventLoopSlow
  series:
    fivespot_event_loop_lag_seconds_count: 0+4x25
    fivespot_event_loop_lag_seconds_sum: 0+2x17 34x7
  quiet: [15, 23]
  fires: {16: Timers of a fire 500ms late on average.}
  labels: {job: fivespot, instance: a}

- alert: FivespotClockSkew
  series:
    fivespot_clock_skew_seconds: -5x11 0
    fivespot_clock_skew_seconds{instance="b"}: 1x12
  quiet: [9, 12]
  fires: {10: The clock of a differs from the API server's by 5s.}
  labels: {job: fivespot, instance: a}

- alert: FivespotCalendarEnding
  series: # 60 days and 5 minutes, until newer data arrives
    fivespot_calendar_end_timestamp_seconds{kind="CapitalMarketsSchedule",namespace="team",name="x"}: 5184300x7 4e7
  quiet: [5, 8]
  fires: {6: CapitalMarketsSchedule team/x does not know the holidays beyond its data.}
  labels: {job: fivespot, kind: CapitalMarketsSchedule, namespace: team, name: x}

- alert: FivespotCapacityLate
  series:
    fivespot_capacity_late{namespace="a",name="pool",reason="HandbackOverdue"}: _x4 1x5 stale
  labels: {job: fivespot, namespace: a, name: pool, reason: HandbackOverdue}
  quiet: [2, 20]
  fires: {6: ScheduledCapacity a/pool is late (HandbackOverdue).}

- alert: FivespotCapacityUnresolved
  series:
    fivespot_scheduled_capacities_unresolved{namespace="a",kind="Tide",reason="ProviderNotFound"}: 2x20 stale
  labels: {job: fivespot, namespace: a, kind: Tide, reason: ProviderNotFound}
  quiet: [8, 30]
  fires: {12: 2 ScheduledCapacities in a get no verdict from their Tide (ProviderNotFound) and stay as they are.}
