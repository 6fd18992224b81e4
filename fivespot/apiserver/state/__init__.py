"""What one server holds: its objects, its kinds, and the webhooks that convert between versions."""
