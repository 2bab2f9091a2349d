"""The VIPs: the checks of keepalived, and the APIs of hosting providers."""
