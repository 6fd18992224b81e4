"""Servers as owners have them: whole systems of Debian that boot in namespaces, each on an overlay of one root."""

from .server import BootedServer
from .site import OUTSIDER, ROUTER, Site, unavailable
from .systems import DEBIAN_12, DEBIAN_13, System

__all__ = ["DEBIAN_12", "DEBIAN_13", "OUTSIDER", "ROUTER", "BootedServer", "Site", "System", "unavailable"]
