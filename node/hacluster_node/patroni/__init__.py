"""Patroni, its failovers and its regions."""
