"""What travels between client and server: messages, errors, paths, names and encodings."""
