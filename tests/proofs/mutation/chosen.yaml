# Mutants that were chosen for their effect on a user. They are tried with the kept sample.
- effect: a stale cache counts as fresh, and its verdict creates or deletes
  site: [fivespot.contract.reader, resolve_schedule, not status.synced or status.error_since is not None]
  replacement: not status.synced
- effect: any error of the confirming GET means that the Machine is gone
  site: [fivespot.controllers.scheduledmachine.observe.live_lookup, LiveLookup._machine_gone, NotFoundError]
  replacement: ApiError
- effect: leftovers leak when the run that found them is cut short
  site: [fivespot.controllers.scheduledmachine.observe.live_lookup, LiveLookup._leftovers, not extra]
  replacement: "True"
- effect: a former leader that stops empties the Lease of another
  site: [fivespot.runtime.manager.candidacy, Candidacy._try_release, "lease is None or not self.candidate.ours"]
  replacement: "lease is None"
- effect: a leader waits for a renewal beyond its deadline
  site: [fivespot.runtime.manager.election, Election._renew, "deadline = loop.call_later(left, lost.set)"]
  replacement: pass
- effect: the controller's own shutdown counts as a loss when the schedule reopens
  site: [fivespot.controllers.scheduledmachine.decide.down, _take_away, "snapshot.shutdown_begun or whole_second(snapshot.now)"]
  replacement: "snapshot.shutdown_begun"
- effect: a booked override holds one transition too long after downtime
  site: [fivespot.providers.sdk.overrides, _advance, known is None or known.state is OverrideState.PENDING]
  replacement: known is None
- effect: an overdue deletion is never reported
  site: [fivespot.controllers.scheduledmachine.report.status, _message, plan.overdue]
  replacement: "False"
- effect: a clock that is set back by 30 minutes stretches the replacement delay
  site: [fivespot.controllers.scheduledmachine.decide.decision, _without_future_replacement, timedelta(seconds=1)]
  replacement: timedelta(hours=1)
- effect: a machine in a terminating namespace is reported as Stalled
  site: [fivespot.controllers.scheduledmachine.decide.step_errors, refusal, cause.reason == 'NamespaceTerminating']
  replacement: "False"
- effect: an edited spec keeps the back-off of the old one
  site: [fivespot.providers.sdk.reconciler, ProviderReconciler._state_of, "found.failures, found.failing, found.looked_ahead = (0, None, None)"]
  replacement: "found.failing, found.looked_ahead = (None, None)"
- effect: hundreds of messages are written at once after a quiet day
  site: [fivespot.runtime.status_writer, StatusWriter.write, "max(record.paced + seconds, self._clock.monotonic())"]
  replacement: record.paced + seconds
- effect: on Python 3.11, a failed task group poisons its worker
  site: [fivespot.runtime.reconcile.workers, Workers._work, task.cancelling() and (not self._queue.closed)]
  replacement: "False"
