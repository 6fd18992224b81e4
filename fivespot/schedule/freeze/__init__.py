"""Change freezes: read iCalendar feeds and find the next beginnings and ends of their events. Pure.

Feeds come from tenants, so all work is counted and limited (:mod:`..work`). Functions that may take long are generators
that pause every few milliseconds. Import from the modules: only those that parse feeds load ``icalendar``.
"""
