"""Applications in Docker containers."""
