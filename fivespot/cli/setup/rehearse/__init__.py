"""``fivespot rehearse``: lends servers twice through twins of their ScheduledMachines (contract H).

:mod:`.plan` chooses the servers, :mod:`.rehearsal` runs all of them, and :mod:`.rounds` takes one through its steps.
"""
