"""Finds a transaction in the WAL, reads its changes from a temporary instance, and reverses them."""
