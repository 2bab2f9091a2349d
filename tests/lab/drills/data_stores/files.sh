# shellcheck shell=bash
# Redis and a user's playbook. Arguments select the phases to run.
# shellcheck source=tests/lab/drills/data_stores/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

NOTES='/srv/notes[1]'
write_note() { on "$1" "echo $2 >'$NOTES/note' && chown daemon '$NOTES/note'"; }
has_note() { [[ $(on "$1" "cd '$NOTES' && cat note && stat -c '%U %a' . && stat -c %U note" | xargs) == "$2 daemon 750 daemon" ]]; }
redis() { DRILL_CLIENT=1 REDISCLI_AUTH=$(hacluster secrets get redis) timeout 10 redis-cli -h "192.168.15.10${1#node}" "${@:2}"; }
has_key() { for node in "${@:2}"; do [[ $(redis "$node" get marker) == "$1" ]] || return 1; done; }
set_key() { for node in node1 node2 node3; do [[ $(redis $node set marker "$1" 2>&1) != OK ]] || return 0; done && false; }

install() {
    mkdir -p playbooks && cp "$HERE/notes.toml" playbooks/
    write_inventory 3 <<END
[notes]
hosts = ["node1", "node2"]
[redis]
hosts = ["node1", "node2", "node3"]
persistence = "always"
tls = false
[sentinel]
[firewall]
$(bucket_table)
END
    init_secrets
    prints 0 'the data of notes, redis has no backup' hacluster validate
    apply
    write_note node1 first
    write_note node2 second
    eventually set_key first
    prints 0 'notes, redis' hacluster status
}

backups_added() {
    echo '[data_backup]' >>data.toml
    apply
    is_converged
    hacluster data test
    prints 0 'notes on node2: within the last hour; restore test: within the last hour' hacluster status
    hacluster drift-check
}

# Sentinel cannot spare another node, which must not keep the backups from being changed.
one_node_down() {
    lab kill node3
    echo 'retention_days = 7' >>data.toml
    prints 4 'data_backup: 4 changed' apply
    lab boot node3
    eventually apply
}

one_node_wiped() {
    lab reset node1
    follow 'data restore notes' apply
    on node1 '! ls -d /srv/*.before-*'
    apply
    has_note node1 first
    has_note node2 second
    eventually has_key first node1
    is_converged
}

all_nodes_wiped() {
    eventually set_key second
    hacluster data backup redis
    lab reset node1 node2 node3
    follow 'data restore redis' apply
    # The empty node must not make a backup, which would become the latest.
    prints 1 'node2 has lost that data' hacluster data backup notes --on node2
    follow 'data restore notes --on node2' hacluster status
    follow 'data accept notes --on node1' apply
    apply
    has_note node2 second
    on node1 "test ! -e '$NOTES/note'"
    eventually has_key second node1 node2 node3
}

running_redis_restored() {
    eventually set_key mistake
    hacluster data restore redis --confirm cold
    eventually has_key second node1 node2 node3
    eventually set_key third
    eventually has_key third node1 node2 node3
}

data_disk_lost() {
    on node2 "rm -r '$NOTES' && mkdir '$NOTES.new' /srv/other && mv '$NOTES.new' '$NOTES' && touch /srv/other/x"
    lab kill node2 && lab boot node2
    eventually on node2 'systemctl is-failed notes'
    follow 'data restore notes' hacluster status
    apply
    has_note node2 second
}

# A mount point stops the restore after it has replaced the first of the two paths.
interrupted_restore() {
    write_note node2 newer
    on node2 'mount -t tmpfs tmpfs /srv/index && mkdir /srv/index/busy && mount -t tmpfs tmpfs /srv/index/busy'
    prints 1 'the restore is not complete' hacluster data restore notes --on node2 --confirm cold
    lab kill node2 && lab boot node2
    eventually on node2 'systemctl is-failed notes'
    prints 1 'was interrupted' hacluster data backup notes --on node2
    prints 1 'was interrupted' hacluster data accept notes --on node2 --confirm cold
    follow 'data restore notes' apply
    has_note node2 second
    on node2 "systemctl is-active notes && grep -x newer '$NOTES'.before-*/note"
    on node2 'systemctl reset-failed'
}

moved_store() {
    write_note node1 moving
    hacluster data backup notes --on node1
    edit 'hosts = \["node1", "node2"\]$' 'hosts = ["node2", "node3"]'
    prints 1 "$NOTES on node1 is abandoned" apply
    on node1 'systemctl is-active notes'
    follow 'data restore notes --on node3' hacluster apply --auto-approve --allow-destroy
    apply
    has_note node3 moving
    is_converged
}

renamed_path() {
    edit '^\[notes\]' '&\npath = "/srv/renamed"'
    hacluster apply --auto-approve --allow-destroy --on node3
    prints 1 'has lost that data' hacluster data backup notes --on node3
    eval "$(refusal --map hacluster data restore notes --on node3 --confirm cold) --confirm cold"
    NOTES=/srv/renamed has_note node3 moving
}

changed_passphrase() {
    local cipher
    cipher=$(hacluster secrets get data_backup-cipher)
    hacluster secrets rotate data_backup-cipher
    prints 1 'encrypted with another passphrase' apply
    printf %s "$cipher" | hacluster secrets set data_backup-cipher
    apply
    hacluster data test notes
}

# node2 and node3 are a Redis pair, and node1 has the database and the repository.
backup_host() {
    lab reset node1 node2 node3
    write_inventory 3 <<END
[notes]
hosts = ["node2"]
[redis]
hosts = ["node2", "node3"]
standby = true
persistence = "always"
tls = false
[postgres]
[firewall]
[data_backup]
[backup]
host = "node1"
offsite = "yearly"
$(bucket_table)
prefix = "second"
END
    sed -i '/^address = "192.168.15.10[23]"/a roles = ["-etcd", "-postgres", "-patroni", "-keepalived"]' data.toml
    apply
    write_note node2 third
    eventually set_key fourth
    hacluster data backup
    lab reset node2 node3
    follow 'data restore redis' apply
    follow 'data restore notes' apply
    apply
    has_note node2 third
    eventually has_key fourth node2 node3
    is_converged
    prints 0 401 on node2 'curl -sk -o /dev/null -w %{http_code} -u restic:wrong https://192.168.15.101:8433/notes/config'
    on node1 'systemctl stop hacluster-data-server'
    prints 1 'cannot open the repository' hacluster data backup notes
    prints 2 'the last backup of notes failed on node2' hacluster status
    # A node that has its data starts without the repository.
    on node2 'systemctl restart notes'
    apply
    hacluster data backup notes
    eventually hacluster status
}

repository_emptied() {
    on node1 'rm -r /srv/backups/postgres/data/*'
    prints 2 'the repository has no backup of notes' hacluster status
    apply
    prints 0 notes hacluster data list notes
    prints 0 redis hacluster data list redis
    is_converged
}

# The off-site copy returns to a backup host that has lost its repository, or becomes the repository.
offsite_copy() {
    on node1 'systemctl start pgbackrest-offsite'
    on node1 'cd /srv/backups/postgres/data && cp redis/config notes/'
    prints 0 'from an earlier repository' on node1 'systemctl start pgbackrest-offsite || journalctl -u pgbackrest-offsite'
    on node1 'systemctl reset-failed && systemctl stop hacluster-data-server && rm -r /srv/backups/postgres/data'
    lab reset node2
    follow 'data restore notes' apply
    has_note node2 third
    lab reset node2
    cp data.toml whole.toml
    sed -i '/^host = "node1"/d; s/^offsite = .*/repository = "s3"/' data.toml
    follow 'data restore notes' hacluster apply --auto-approve --on node2 --target notes
    has_note node2 third
    mv whole.toml data.toml
}

sftp_repository() {
    on nas 'useradd -m pgbackup && usermod -p "*" pgbackup && install -d -o pgbackup /srv/backups/postgres ~pgbackup/.ssh'
    sed -i 's/^host = "node1"/host = "nas"\nrepository = "sftp"/; /^offsite/d' data.toml
    printf '%s\n' '[[node]]' 'name = "nas"' 'address = "192.168.15.50"' 'roles = ["-etcd", "-postgres", "-patroni", "-keepalived"]' >>data.toml
    local only_data=(hacluster apply --auto-approve --target node2/file:/etc/hacluster/data/notes.json)
    prints 1 'must accept this key' "${only_data[@]}"
    on node2 'cat /etc/hacluster/data/id_ed25519.pub' | on nas 'cat >~pgbackup/.ssh/authorized_keys'
    "${only_data[@]}"
    write_note node2 fourth
    hacluster data backup notes
    hacluster data test notes
    write_note node2 mistake
    hacluster data restore notes --confirm cold
    has_note node2 fourth
    on nas 'test -s /srv/backups/postgres/data/notes/config && ! grep -rq fourth /srv/backups'
}

(($#)) || set -- install backups_added one_node_down one_node_wiped all_nodes_wiped running_redis_restored data_disk_lost interrupted_restore \
    moved_store changed_passphrase renamed_path backup_host repository_emptied offsite_copy sftp_repository
run_phases "$@"
echo "passed: ${HACLUSTER_LAB_PHASES:-$*}"
