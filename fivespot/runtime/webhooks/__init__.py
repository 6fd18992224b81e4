"""Admission and conversion webhooks as typed functions, their server, and their configurations."""

from .admission import AdmissionRequest
from .registry import Webhooks

__all__ = ["AdmissionRequest", "Webhooks"]
