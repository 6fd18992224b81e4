"""The built-in kinds, each with its defaults and its validation."""
