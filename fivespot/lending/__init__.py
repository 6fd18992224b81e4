"""The model of a lending: which server is meant, and which control decides. Pure, and not public API."""
