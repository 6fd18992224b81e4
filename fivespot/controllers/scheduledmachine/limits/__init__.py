"""Limits: what holds a plan back, from the administrator's limits and stop to the back-off after a refusal."""
