"""``fivespot prepare``: prepares the servers of a file with the playbook in ``servers``, and undoes that."""
