"""Branches: writable copies of the cluster, and the base copy that makes them fast."""
