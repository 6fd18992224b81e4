"""The playbook on booted servers that have their owners' settings (``./dev prove owners``)."""
