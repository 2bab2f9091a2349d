"""Backups of data stores, with restic."""
