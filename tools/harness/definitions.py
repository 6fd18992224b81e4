"""Removal of a CustomResourceDefinition whose name will be used again."""

from __future__ import annotations

from controlplane import Api
from harness.wait import eventually

_CRD = ("apiextensions.k8s.io/v1", "CustomResourceDefinition")


def remove_definition(api: Api, name: str) -> None:
    """Delete a definition if it exists, and wait until it is gone.

    The server accepts the deletion at once, but refuses the name until it has deleted the kind's objects.
    """
    api.delete(*_CRD, name, missing_ok=True)
    # The server looks for objects that are left every 5 seconds only.
    eventually(lambda: api.find(*_CRD, name) is None, 60, what=f"{name} is gone")
