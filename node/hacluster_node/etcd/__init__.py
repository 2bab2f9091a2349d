"""Patroni's etcd."""
