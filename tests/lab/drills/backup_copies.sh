# shellcheck shell=bash
# Runs in the lab's network, beside an S3 server with the buckets `month` and `quarter`. Arguments select
# the steps to run.
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$(dirname "${BASH_SOURCE[0]}")/scenario_helpers.sh"
export HACLUSTER_FILE=copies.toml

on_node() { lab enter node1 "$@"; }
sql() { on_node runuser -u postgres -- psql -AtXq -c "$1"; }
pgbackrest() { on_node runuser -u postgres -- pgbackrest --stanza=cold "$@"; }
copy() { on_node systemctl start "pgbackrest-copy-$1" || { on_node journalctl -n 15 -o cat -u "pgbackrest-copy-$1" && false; }; }
has_backups() { [[ $(pgbackrest "--config=/etc/pgbackrest/$1.conf" info | grep -c 'full backup:') == "$2" ]]; }
is_idle() { prints 0 inactive on_node systemctl show -P ActiveState pgbackrest-backup@full; }

bucket() {
    printf '%s\n' 'endpoint = "192.168.15.1:8333"' "bucket = \"$1\"" "ca_certificate = '''" "$(<bucket/bucket-ca.crt)" "'''" \
        'access_key = "secret://access"' 'secret_key = "secret://secret"'
}
copy_table() { printf '%s\n' '[[backup_copy]]' "name = \"$1\"" "retention_days = $2" 'schedule = "yearly"' "$(bucket "$1")"; }

# write_inventory LINE...: writes an inventory of node1, which ends with [backup] and the lines.
write_inventory() {
    sed '/^address = "192.168.15.101"/q; /^hardened/d; s/^\[cluster\]/&\nha = false/' cluster.toml >copies.toml
    printf '%s\n' '[postgres]' '[backup]' 'retention_days = 7' "$@" >>copies.toml
}

install() {
    write_inventory 'host = "node1"' "$(copy_table month 30)" "$(copy_table quarter 90)"
    hacluster secrets init
    printf lab-access-key | hacluster secrets set access
    printf not-the-right-key | hacluster secrets set secret
    prints 1 403 apply
    printf lab-secret-key | hacluster secrets set secret
    apply
    is_converged
}

retention() {
    eventually has_backups pgbackrest 1
    eventually is_idle
    hacluster backup now --full
    copy month
    copy quarter
    pgbackrest expire --repo1-retention-full-type=count --repo1-retention-full=1
    has_backups pgbackrest 1
    sql 'create table kept as select generate_series(1, 1000)'
    pgbackrest check
    for name in month quarter; do
        copy "$name"
        has_backups "copy-$name" 2
    done
}

source_lost() {
    on_node rm -r /srv/backups/postgres/archive /srv/backups/postgres/backup
    apply
    eventually has_backups pgbackrest 1
    eventually is_idle
    prints 1 'from an earlier repository' copy quarter
    prints 2 pgbackrest-copy-quarter hacluster status
    has_backups copy-quarter 2
    on_node systemctl reset-failed
}

# One copy becomes the repository, and the other is then filled from that bucket.
restore_from_copy() {
    lab reset node1
    write_inventory 'repository = "s3"' '[s3]' "$(bucket month)" "$(copy_table quarter 90)"
    prints 1 'backups of an earlier database' apply
    hacluster restore latest --confirm cold
    apply
    [[ $(sql 'select count(*) from kept') == 1000 ]]
    eventually is_idle
    copy quarter
    has_backups copy-quarter 3
    is_converged
}

(($#)) || set -- install retention source_lost restore_from_copy
run_phases "$@"
echo "passed: ${HACLUSTER_LAB_PHASES:-$*}"
