"""An operator as a whole: a program with flags, probes, metrics and leader election, and its manifests."""

from .definition import Operator

__all__ = ["Operator"]
