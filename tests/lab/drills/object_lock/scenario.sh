# shellcheck shell=bash
# One node whose backups are in a bucket with object lock. Arguments select the phases; $WEED is SeaweedFS's program.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"
# shellcheck source=tests/lab/drills/object_lock/bucket.sh
source "$here/bucket.sh"
export HACLUSTER_FILE=locked.toml

on_node() { lab enter node1 "$@"; }
sql() { on_node runuser -u postgres -- psql -AtXq -c "$1"; }
pgbackrest() { on_node runuser -u postgres -- pgbackrest --stanza=cold "$@"; }
has_backup() { prints 0 'full backup:' pgbackrest info; }
is_idle() { prints 0 inactive on_node systemctl show -P ActiveState pgbackrest-backup@full; }
check() { on_node /etc/pgbackrest/check-object-lock /etc/pgbackrest/pgbackrest.conf "https://$ENDPOINT/$1" 21; }

# The bucket has no default retention yet. That fails the check, but not the installation or the first backup.
install() {
    lab kill node2 node3 nas
    s3 PUT plain
    s3 PUT locked '' -H 'x-amz-bucket-object-lock-enabled: true'
    sed '/^address = "192.168.15.101"/q; /^hardened/d; s/^\[cluster\]/&\nha = false/' cluster.toml >locked.toml
    printf '%s\n' '[postgres]' '[backup]' 'repository = "s3"' '[s3]' "endpoint = \"$ENDPOINT\"" 'bucket = "locked"' \
        "ca_certificate = '''" "$(<vault/ca.crt)" "'''" 'object_lock_days = 21' >>locked.toml
    hacluster secrets init
    printf %s "$ACCESS_KEY" | hacluster secrets set s3-access-key
    printf %s "$SECRET_KEY" | hacluster secrets set s3-secret-key
    prints 1 'has no default retention' apply
    eventually has_backup
    eventually is_idle
}

lock_bucket() {
    prints 1 'does not have versioning' check plain
    set_retention GOVERNANCE 21
    prints 1 'compliance mode' check locked
    set_retention COMPLIANCE 20
    prints 1 'retention of 20 days' check locked
    prints 2 s3-object-lock hacluster plan --detailed-exitcode
    set_retention COMPLIANCE 21
    is_converged
    prints 0 'locked for 21 days' hacluster explain data
}

repair_without_bucket() {
    local output
    on_node chmod 0700 /etc/pgbackrest/info
    kill -STOP "$server"
    output=$(apply 2>&1) || :
    kill -CONT "$server"
    echo "$output" >&2
    [[ $output == *s3-object-lock* ]]
    prints 0 755 on_node stat -c %a /etc/pgbackrest/info
}

# The first backup predates the lock, like a backup whose lock has ended. Half of the rows are only in the WAL archive.
write_rows() {
    sql 'drop table if exists kept; create table kept as select generate_series(1, 1000) as id'
    hacluster backup now --full
    sql 'insert into kept select generate_series(1001, 2000)'
    pgbackrest check
    date -u +%FT%TZ >intact_at
}

is_later() { [[ $(date -u +%FT%TZ) > $(<intact_at) ]]; }

delete_backups() {
    # The times of versions are whole seconds.
    eventually is_later
    lab kill node1
    delete_all
    ((deleted > 0 && refused > 0))
    [[ -z $(objects) ]]
    echo "$deleted versions deleted, $refused refused"
}

reinstall() {
    lab reset node1
    hacluster apply --auto-approve --no-diff --exclude backup-repository
}

restore_rows() {
    if hacluster restore latest --confirm cold; then echo 'the deleted repository was restored' >&2 && false; fi
    hacluster restore latest --repository-time "$(<intact_at)" --confirm cold
    prints 0 '2000|2001000' sql 'select count(*), sum(id) from kept'
}

# SeaweedFS 4.18 still lists the directories of deleted objects, so pgBackRest would refuse the old prefix as not empty.
resume_backups() {
    grep -q '^prefix' locked.toml || echo 'prefix = "cold-2"' >>locked.toml
    apply
    eventually has_backup
    eventually is_idle
    is_converged
}

start_server
eventually s3 GET '' >/dev/null
(($#)) || set -- install lock_bucket repair_without_bucket write_rows delete_backups reinstall restore_rows resume_backups
run_phases "$@"
echo "passed: ${HACLUSTER_LAB_PHASES:-$*}"
