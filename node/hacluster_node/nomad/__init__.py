"""Nomad."""
