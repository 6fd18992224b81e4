from unit.providers.conftest import schedules

__all__ = ["schedules"]
