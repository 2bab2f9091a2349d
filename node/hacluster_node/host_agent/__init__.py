"""The modules that all host agents share: child processes, cancellation and the request protocol."""
