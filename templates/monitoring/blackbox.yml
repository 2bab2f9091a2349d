# Managed by hacluster.
modules:
  tcp:
    prober: tcp
    tcp: {preferred_ip_protocol: ip4}
  http:
    prober: http
    http: {preferred_ip_protocol: ip4}
  icmp:
    prober: icmp
    icmp: {preferred_ip_protocol: ip4}
