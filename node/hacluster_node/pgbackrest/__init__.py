"""Backups of PostgreSQL, and the recovery agent: the part of `restore` and `backup list` that runs on a node."""
