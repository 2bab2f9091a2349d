# shellcheck shell=bash
# Builds a Patroni cluster as an administrator would by hand, with Debian's packages, including
# etcd.
set -e
name=$(hostname)
address=$(ip -4 -o addr show scope global | sed 's/.* inet \([0-9.]*\).*/\1/' | head -n 1)
export DEBIAN_FRONTEND=noninteractive
mkdir -p /etc/postgresql-common/createcluster.d
echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.d/own.conf
apt-get -qq update
apt-get -qq -y --no-install-recommends install postgresql-17 patroni python3-etcd etcd-server curl >/dev/null
systemctl stop etcd patroni
cat >/etc/default/etcd <<X
ETCD_NAME=$name
ETCD_DATA_DIR=/var/lib/etcd/shop
ETCD_LISTEN_PEER_URLS=http://$address:2380
ETCD_LISTEN_CLIENT_URLS=http://$address:2379,http://127.0.0.1:2379
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://$address:2380
ETCD_ADVERTISE_CLIENT_URLS=http://$address:2379
ETCD_INITIAL_CLUSTER=node1=http://192.168.15.101:2380,node2=http://192.168.15.102:2380,node3=http://192.168.15.103:2380
X
cat >/etc/patroni/config.yml <<X
scope: shop
name: pg-$name
restapi: { listen: 0.0.0.0:8008, connect_address: $address:8008 }
etcd3: { hosts: 192.168.15.101:2379,192.168.15.102:2379,192.168.15.103:2379 }
bootstrap:
  dcs:
    postgresql:
      use_pg_rewind: true
      parameters: { max_connections: 150, shared_buffers: 64MB, work_mem: 8MB, max_locks_per_transaction: 128 }
  initdb: [ encoding: UTF8, data-checksums ]
postgresql:
  listen: 0.0.0.0:5432
  connect_address: $address:5432
  data_dir: /var/lib/postgresql/17/main
  bin_dir: /usr/lib/postgresql/17/bin
  basebackup: [ checkpoint: fast ]
  pg_hba:
    - local all all peer
    - host all all 127.0.0.1/32 md5
    - host all all ::1/128 md5
    - host replication repl 192.168.15.0/24 md5
    - host all all 192.168.15.0/24 md5
  authentication:
    superuser: { username: postgres, password: "chosen w7Kq2 once" }
    replication: { username: repl, password: "repl x4Rz9 pass" }
X
chown postgres /etc/patroni/config.yml
chmod 600 /etc/patroni/config.yml
systemctl enable --now --no-block etcd
# node2 becomes the primary.
test "$name" = node2 || until curl -qsf -o /dev/null http://192.168.15.102:8008/primary; do sleep 1; done
systemctl enable --now patroni
until curl -qsf -o /dev/null http://127.0.0.1:8008/health; do sleep 1; done
test "$name" != node2 || runuser -u postgres -- psql -XAtq <<X
create role app login password 'app pass';
create database app owner app;
\c app
create table written (number serial, at timestamptz default clock_timestamp());
alter table written owner to app;
X
