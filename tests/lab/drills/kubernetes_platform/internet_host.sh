#!/bin/sh
# Runs the ACME CA Pebble, and the stand-ins for Cloudflare's DNS, API and edge, whose files are in /opt.
# The argument is the address of this host. Prints the CA certificates that a client needs.
set -eu
address=$1
DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends pebble python3 </dev/null >&2
cd /opt
create() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 "$@"; }
create -subj /CN=root -keyout root.key -out root.crt -addext keyUsage=keyCertSign
create -subj /CN=internet -keyout tls.key -out tls.crt -CA root.crt -CAkey root.key -addext basicConstraints=CA:FALSE \
    -addext "subjectAltName=DNS:api.cloudflare.com,DNS:acme-v02.api.letsencrypt.org,DNS:*.cftunnel.com,IP:$address"
cat root.crt >>tls.crt
cat >pebble.json <<'END'
{"pebble": {"listenAddress": ":14000", "managementListenAddress": ":15000", "certificate": "tls.crt", "privateKey": "tls.key"}}
END
systemd-run -qd -u pebble -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_AUTHZREUSE=0 pebble -config pebble.json -dnsserver "$address:53"
systemd-run -qd -u zone python3 zone.py "$address" tls.crt tls.key "https://$address:14000/dir"
systemd-run -qd -u edge /opt/edge tls.crt tls.key tunnel-secret
cat root.crt
curl -qfsS --retry 30 --retry-connrefused --retry-delay 1 --cacert root.crt "https://$address:15000/roots/0"
