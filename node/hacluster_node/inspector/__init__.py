"""The read-only probes of `why`, `forecast` and `insights`. Each prints one JSON object."""
