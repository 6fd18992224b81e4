# The differences from the records in this folder that are accepted.
# The records themselves are written by `./dev record` and never edited.

# By the reason for which no program and no stored object is harmed.
harmless:
  A corrected result, since the next change is that of the base and not the start of a distant override:
    - "ManualSchedule stored/build-farm has next 2026-01-06T18:00:00Z, not 2027-04-05T06:00:00Z"

# By the first words of their step under "Before you upgrade" in the changelog.
breaks:
  If your nodes have the image of `rehearse` only under another full name:
    - "no longer so: fivespot rehearse --image defaults to busybox:1.37"
  If you follow one of the exchanges below:
    - "CapitalMarketsSchedule stored/london has next 2026-01-06T16:55:00Z, not 2026-01-06T16:45:00Z"
