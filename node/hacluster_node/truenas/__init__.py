"""The programs that run on TrueNAS itself."""
