"""The history of downtime, usage and lost WAL."""
