"""Nights on guarded test hosts, in real time. A test plays a few cases, and ``./dev prove hosts`` all of them.

``cases`` says what happens to a host, ``lending`` judges it by ``ps``, and ``night`` plays many cases in one cluster.
"""
