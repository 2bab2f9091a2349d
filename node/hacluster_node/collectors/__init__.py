"""The programs that print metrics for the node exporter."""
