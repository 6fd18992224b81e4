"""A schedule's verdict, and the overrides that replace it for a time. Schedules and capacities share them. Pure."""
