"""The read model: what commands and the web UI show, without flags, transport or rendering. Not public API."""
