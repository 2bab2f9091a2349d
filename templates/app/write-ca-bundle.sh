#!/bin/sh
# Managed by hacluster. update-ca-certificates also runs this script. Containers mount the file, so it is written in place.
set -eu
cd /etc/hacluster/app-trust
cat /etc/ssl/certs/ca-certificates.crt cluster.crt >ca-bundle.crt
chmod 0644 ca-bundle.crt
