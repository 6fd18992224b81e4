"""``fivespot example``: the files that a user starts from."""
