"""Observe: reads one snapshot from the caches, and asks the API server what they cannot tell."""
