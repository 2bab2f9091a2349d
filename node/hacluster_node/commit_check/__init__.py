"""Replaces a primary that cannot commit."""
