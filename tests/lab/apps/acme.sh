#!/bin/sh
# Runs the ACME CA Pebble on port 14000, and BIND for the zone `example.org`, in which the examples' names
# have the address EDGE. The example of release 0.2.0 uses the zone `example`. Expects EDGE and the TSIG
# secret TSIG in the environment. Pebble uses the registry's certificate.
# Prints the root certificate of the certificates that Pebble issues.
set -eu
DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends pebble bind9 curl </dev/null >&2
chmod 0640 /etc/bind/named.conf
cat >/etc/bind/named.conf <<END
options { directory "/var/cache/bind"; recursion no; dnssec-validation no; listen-on-v6 { none; }; };
key "acme" { algorithm hmac-sha256; secret "$TSIG"; };
zone "example" { type primary; file "/var/lib/bind/example"; allow-update { key "acme"; }; };
zone "example.org" { type primary; file "/var/lib/bind/example.org"; allow-update { key "acme"; }; };
END
cat >/var/lib/bind/example <<END
\$TTL 1
@ SOA ns hostmaster 1 60 60 600 1
@ NS ns
ns A 192.168.15.50
inlock A $EDGE
platform A $EDGE
shop A $EDGE
END
cp /var/lib/bind/example /var/lib/bind/example.org
systemctl restart named
cat >/etc/pebble.json <<'END'
{"pebble": {"listenAddress": ":14000", "managementListenAddress": ":15000", "httpPort": 80, "tlsPort": 443,
 "certificate": "/etc/lab-registry.pem", "privateKey": "/etc/lab-registry.pem"}}
END
systemd-run -q -u pebble -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 -E PEBBLE_AUTHZREUSE=0 \
    pebble -config /etc/pebble.json -dnsserver 192.168.15.50:53
curl -qfsS --retry 30 --retry-delay 1 --retry-all-errors --cacert /etc/lab-registry-ca.crt https://192.168.15.50:15000/roots/0
