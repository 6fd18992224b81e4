"""What the objects of all kinds have in common: metadata, validation, columns and field owners."""
