# shellcheck shell=bash disable=SC2016
# Operates the cluster that `init` writes on Debian testing. Arguments select the phases.
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$(dirname "${BASH_SOURCE[0]}")/../scenario_helpers.sh"
[[ $1 == download ]] || export HOME=$PWD HACLUSTER_FILE=new/cluster.toml
export PGHOST=192.168.15.200 PGPORT=6432 PGUSER=app PGDATABASE=app PGCONNECT_TIMEOUT=2
# The results go to descriptor 3.
exec 3>&1 >&2

on() { lab enter "$1" sh -ec "cd /; $2"; }
sql() { PGPASSWORD=$(<password) timeout 20 psql -wXAtq -v ON_ERROR_STOP=1 "${@/#/--command=}"; }
admin() { hacluster psql -- -XAtq -v ON_ERROR_STOP=1 app "${@/#/--command=}"; }
primary() { hacluster --json status | jq -er 'select(.type == "status").patroni_leader.name'; }
is_healthy() { hacluster status >/dev/null; }
has_no_failed_unit() {
    prints 0 '0 loaded units' on "$1" 'systemctl --failed'
    prints 1 '' on "$1" 'journalctl -q | grep -B2 -A8 "File .*hacluster_node" >&2'
}

# Debian testing has no rclone, so the backup host gets that of Debian 13.
download() { cp "$(HACLUSTER_LAB_OS=trixie lab image)"/srv/repo/rclone_*.deb rclone.deb; }

install_cluster() {
    lab kill nas
    on node3 'cat >/tmp/rclone.deb; dpkg -i /tmp/rclone.deb' <rclone.deb
    mkdir -p .ssh new
    cp -p "$HACLUSTER_LAB_CACHE"/id_ed25519{,.pub} .ssh
    hacluster init 192.168.15.10{1,2,3} --name cold --accept-new
    sed -i 's/^\[postgres\]/&\nversion = 18/' new/cluster.toml
    printf '%s\n' '[[backup_copy]]' 'name = "far"' 'endpoint = "192.168.15.1:8333"' 'bucket = "copies"' \
        "ca_certificate = '''" "$(<bucket/bucket-ca.crt)" "'''" 'access_key = "secret://access"' \
        'secret_key = "secret://secret"' >>new/cluster.toml
    hacluster secrets init
    printf lab-access-key | hacluster secrets set access
    printf lab-secret-key | hacluster secrets set secret
    apply
    is_converged
    hacluster output postgres.app.password >password
    PGOPTIONS='-c extra_float_digits=3' sql 'create table rows (id serial)' 'insert into rows default values'
    eventually is_healthy
    hacluster drift-check
    on node1 "dpkg-query -Wf '\${Package} \${source:Upstream-Version}, ' patroni etcd-server pgbackrest pgbouncer postgresql-18; echo" >&3
}

fast_failover() {
    local old started count
    old=$(primary)
    on "$old" 'systemctl start etcd-leader'
    prints 0 "$old follower" eval "hacluster status | awk '{ print \$1, \$2 == \"leader\" ? \"leader\" : \"follower\" }'"
    count=$(sql 'insert into rows default values' 'select count(*) from rows')
    lab kill "$old"
    started=$SECONDS
    eventually sql 'insert into rows default values'
    echo "writes resumed after $((SECONDS - started)) s" >&3
    ((SECONDS - started < 15 && $(sql 'select count(*) from rows') > count))
    prints 4 '2 of 3 alive' hacluster status
    lab boot "$old"
    eventually is_healthy
}

backup_and_copy() {
    hacluster backup now --full
    hacluster backup verify
    hacluster backup expire
    on node3 'systemctl start pgbackrest-copy-far'
    prints 0 'full backup' on node3 'runuser -u postgres -- pgbackrest --config=/etc/pgbackrest/copy-far.conf info'
}

point_in_time() {
    local count time
    count=$(sql 'select count(*) from rows')
    hacluster undo "$(sql 'begin; delete from rows; select txid_current(); commit')" --auto-approve
    time=$(date -u +%FT%T.%6NZ)
    sql 'drop table rows'
    hacluster restore "$time" --confirm cold
    apply
    eventually prints 0 "$count" sql 'select count(*) from rows'
    eventually is_healthy
}

rolling_restart() {
    sed -i 's/^\[postgres\]/&\nmax_connections = 150/' new/cluster.toml
    printf '[etcd]\nelection_timeout = 1100\n[[postgres.slot]]\nname = "feed"\ndatabase = "app"\n' >>new/cluster.toml
    apply
    prints 0 150 sql 'show max_connections'
    is_converged
    eventually is_healthy
    for node in node1 node2 node3; do has_no_failed_unit $node; done
}

lost_slot() {
    local command
    admin "alter system set max_slot_wal_keep_size = '32MB'" 'alter system set wal_keep_size = 0' 'select pg_reload_conf()'
    for _ in {1..5}; do admin 'insert into rows default values' 'select pg_switch_wal()' checkpoint; done
    command=$(refusal pg_drop_replication_slot hacluster status)
    admin 'alter system reset all' 'select pg_reload_conf()'
    eval "$command"
    eventually prints 0 reserved admin "select wal_status from pg_replication_slots where slot_name = 'feed'"
    eventually is_healthy
}

run_phases "$@"
