#!/bin/bash
# Installs a plain Debian PostgreSQL that accepts logins from the lab's network.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8
apt-get update -q
apt-get install -y -q --no-install-recommends postgresql-17 python3-psycopg2
# The image with preinstalled packages has no default cluster.
[[ -d /etc/postgresql/17/main ]] || pg_createcluster 17 main
printf '%s\n' "listen_addresses = '*'" 'wal_level = logical' 'max_prepared_transactions = 2' \
    >/etc/postgresql/17/main/conf.d/lab.conf
echo 'host all all 192.168.15.0/24 scram-sha-256' >>/etc/postgresql/17/main/pg_hba.conf
systemctl restart postgresql@17-main
