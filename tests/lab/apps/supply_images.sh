#!/bin/bash
# Serves the images 192.168.15.50:5000/web:TAG from the NAS, to the user `lab` with the secret `registry`, and
# adds the registry's CA to [docker] in ./cluster.toml. Requires `lab packages docker-registry apache2-utils`.
set -euo pipefail
here=$(dirname "$0") password=pull-only-4711

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=registry \
    -addext subjectAltName=IP:192.168.15.50 -keyout registry.key -out registry.crt 2>/dev/null
cat registry.crt registry.key | lab sh nas 'cat >/etc/lab-registry.pem'
lab sh nas 'cat >/etc/lab-registry-ca.crt' <registry.crt
for script in app.sh coolify.sh; do lab sh nas "cat >/opt/$script" <"$here/$script"; done
for script in ../private_registry.sh push_images.sh; do
    lab sh nas "PASSWORD=$password REPOSITORIES=web; $(<"$here/$script")" >/dev/null
done
printf 'registry_ca = { "192.168.15.50:5000" = """\n%s""" }\n' "$(<registry.crt)" |
    sed -i '/^\[docker\]/r /dev/stdin' cluster.toml
printf %s $password | hacluster secrets set registry
