"""Explains the state of a machine with the controller's own evaluation.

Objects are fetched one by one (:mod:`.live`), the controller's code evaluates them (:mod:`.judge`), and the result is
put in words (:mod:`.explain`, :mod:`.coming`, :mod:`.remedies`, :mod:`.document`). Nothing is written.
"""
