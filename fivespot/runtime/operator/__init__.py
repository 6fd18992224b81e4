"""The common controller in one declaration: a kind, what it owns and reads, and a function from object to status."""

from .context import ReconcileContext
from .declaration import controller_for

__all__ = ["ReconcileContext", "controller_for"]
