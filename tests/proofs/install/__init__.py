"""Proofs that run the image as the chart and the kustomizations describe it, with the real Cluster API."""

from .deployed import DEPLOYED
from .image import IMAGE
from .layouts import INSTALL
from .upgrade import UPGRADE

__all__ = ["DEPLOYED", "IMAGE", "INSTALL", "UPGRADE"]
