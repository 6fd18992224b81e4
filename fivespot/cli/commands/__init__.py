"""The flags and the help of each command.

A module here imports the command's implementation only when it runs, so that help and completion answer at once.
"""
