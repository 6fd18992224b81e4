"""Decide: a snapshot goes in, a plan comes out. Everything here is pure."""
