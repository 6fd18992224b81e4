"""Checks a release: runs its proofs and benchmarks, and writes their results into the manual."""
