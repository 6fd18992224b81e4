# Differences from the records in this folder that break no program and no stored object, by reason.
# The records themselves are written by `./dev record` and never edited.

These calls work as they did, which a signature cannot show; tests/unit/test_deprecated.py makes them:
  - "fivespot.runtime.client:Request takes no what="
  - "fivespot.runtime.client:WriteObserver needs known_version"
  - "fivespot.runtime.client:WriteObserver needs rewound"
  - "fivespot.runtime.client:WriteObserver.removed is called with more arguments"
  - "fivespot.runtime.client:WriteObserver.wrote is called with more arguments"
  - "fivespot.runtime.clock:Clock needs boottime"
  - "fivespot.runtime.manager:ControllerSettings takes capi_version in another place"
  - "fivespot.runtime.manager:ControllerSettings takes force_finalizer_on_timeout in another place"
  - "fivespot.runtime.manager:ControllerSettings takes instance in another place"
  - "fivespot.runtime.manager:ControllerSettings takes max_deletions_per_minute in another place"
  - "fivespot.runtime.manager:ManagerSettings takes election in another place"
  - "fivespot.runtime.manager:ManagerSettings takes serving in another place"
  - "fivespot.runtime.manager:ManagerSettings takes tune_collector in another place"
  - "fivespot.testing.conformance:Samples takes prerequisites in another place"

No controller takes a Source of a program's own, and the sources that it returns keep the old names:
  - "fivespot.runtime.reconcile:Source needs delivered"
  - "fivespot.runtime.reconcile:Source needs kind_missing"
  - "fivespot.runtime.reconcile:Source needs not_ready_reason"
  - "fivespot.runtime.reconcile:Source.problem is gone"
  - "fivespot.runtime.reconcile:Source.told is gone"

The log is JSON as before wherever a program reads it, and text only on a terminal:
  - "no longer so: fivespot manager --log-format defaults to json"

A corrected result, since the next change is that of the base and not the start of a distant override:
  - "ManualSchedule stored/build-farm has next 2026-01-06T18:00:00Z, not 2027-04-05T06:00:00Z"

The rule concerns only objects that set enforceOnHost, which no earlier release could store:
  - "ScheduledMachine has the rule a69f9997 !has(self.enforceOnHost) || !self.enforceOnH"
  - "ScheduledMachineSet has the rule a69f9997 !has(self.enforceOnHost) || !self.enforceOnH"

Durations take Go's forms beside the old ones, within the same bounds:
  - "CapitalMarketsSchedule has the rule d4e4db06 self.matches('^[+]?(0|(0*[0-9]{1,5}([.][0-9]"
  - "ChangeFreezeSchedule has the rule d4e4db06 self.matches('^[+]?(0|(0*[0-9]{1,5}([.][0-9]"
  - "CompositeSchedule has the rule d4e4db06 self.matches('^[+]?(0|(0*[0-9]{1,5}([.][0-9]"
  - "PrometheusSchedule has the rule 093f4384 !self.matches('^[+]?(0|(0*[0-9]{1,5}([.][0-9"
  - "PrometheusSchedule has the rule 54351f3c self.matches('^[+]?(0|(0*[0-9]{1,5}([.][0-9]"
  - "ScheduledMachine has the rule 54351f3c self.matches('^[+]?(0|(0*[0-9]{1,5}([.][0-9]"
  - "TimeBasedSpotSchedule has the rule d4e4db06 self.matches('^[+]?(0|(0*[0-9]{1,5}([.][0-9]"
  - "chart.limits.shortestGrace has choices \"871ef2aa\", not null"

The old rule with exceptions or alternatives:
  - "ScheduledMachine has the rule 96849c65 self.all(key, key in ['cluster.x-k8s.io/watc"
  - "TimeBasedSpotSchedule has the rule b6832bc3 has(self.start) && has(self.end) && has(self"
  - "chart.exchangeData has choices \"9629d866\", not null"

The old rules of sessions, which also take start, end and days for open, close and daysOfWeek:
  - "CapitalMarketsSchedule has the rule 2a6c055c !has(self.breaks) || !((has(self.start) || h"
  - "CapitalMarketsSchedule has the rule 2b8041ae (has(self.from) || has(self.until)) ? has(se"
  - "CapitalMarketsSchedule has the rule 39bff732 (has(self.start) || has(self.open)) && (has("
  - "CapitalMarketsSchedule has the rule c2758a68 !(has(self.start) || has(self.open)) || has("
  - "CapitalMarketsSchedule has the rule c746197e !((has(self.start) || has(self.open)) && (ha"

Rules about fields that the release did not have:
  - "CapitalMarketsSchedule has the rule 14f21e5c !has(self.end) || !has(self.close)"
  - "CapitalMarketsSchedule has the rule 15aea6b7 !has(self.extendUntil) || has(self.exchange)"
  - "CapitalMarketsSchedule has the rule 41d30afd !has(self.validFrom) || !has(self.validUntil"
  - "CapitalMarketsSchedule has the rule 7c51bef1 !has(self.start) || !has(self.open)"
  - "CapitalMarketsSchedule has the rule 8d108f8f !has(self.afterHorizon) || has(self.exchange"
  - "CapitalMarketsSchedule has the rule 98b1c3f0 !has(self.days) || !has(self.daysOfWeek)"
  - "CapitalMarketsSchedule has the rule f4496c7d !has(self.from) || !has(self.until) || self."
  - "ScheduledMachineSet has the rule dc525cec !has(self.spec.hostID)"

Refuses only names that are no time zone, which never gave a verdict:
  - "CapitalMarketsSchedule has the rule e9c1c4fa self.contains('/') || self in ['CET', 'CST6C"
  - "TimeBasedSpotSchedule has the rule e9c1c4fa self.contains('/') || self in ['CET', 'CST6C"

It always took exactly one argument, but was a built-in method whose signature Python 3.11 could not record:
  - "fivespot.runtime.objects:share requires word"
  - "fivespot.runtime.objects:share takes no *arguments"
  - "fivespot.runtime.objects:share takes no *keywords"
