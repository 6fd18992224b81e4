"""The model of a lending: its kinds, its server, its controls, its status and its health. Pure, and not public API."""
