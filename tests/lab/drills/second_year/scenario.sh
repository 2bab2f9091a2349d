# shellcheck shell=bash disable=SC2016
# Events of a cluster's later years, on the settings that `init` writes with backups, PgBouncer, Redis and the firewall.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"
# shellcheck source=tests/lab/drills/second_year/members.sh
source "$here/members.sh"
# shellcheck source=tests/lab/drills/second_year/health.sh
source "$here/health.sh"
# shellcheck source=tests/lab/drills/second_year/procedures.sh
source "$here/procedures.sh"

HOSTS=(node1 node2 node3 nas)
export PGPASSFILE=pgpass PGSSLROOTCERT=ca.crt PYTHONDONTWRITEBYTECODE=1
# The results go to descriptor 3.
exec 3>&1 >&2
trap 'jobs -p | xargs -r kill 2>/dev/null || :' EXIT

on() { lab enter "$1" sh -ec "cd /; $2"; }
on_all() { for host in "${HOSTS[@]}"; do on "$host" "$1" || return; done; }
sql_on() { on "$1" 'runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 app' <<<"$2"; }
log_in() {
    hacluster output ca_certificate >ca.crt
    (umask 077 && echo "*:*:*:app:$(hacluster output postgres.app.password)" >pgpass)
    VIP=$(hacluster output postgres.host)
    TARGET="host=$VIP user=app sslmode=verify-full connect_timeout=5"
}
sql() { psql -wXAtq -v ON_ERROR_STOP=1 "$TARGET ${2:-}" -c "$1"; }
# The VIP is cheaper to poll than the whole status.
is_healthy() {
    eventually prints 0 3 sql 'select count(*) from pg_stat_replication' &&
        eventually prints 0 ': healthy.' hacluster status
}
status() { { hacluster --json status || :; } | jq -r "select(.type == \"status\") | $1"; }
reports() { prints 0 "$1" status '.problems[]'; }
primary() { eventually curl -qsf -m 5 --noproxy '*' --cacert ca.crt "https://$VIP:8008/primary" | jq -er .patroni.name; }
replica() { case $(primary) in node1) echo node2 ;; node2) echo node3 ;; *) echo node1 ;; esac }
make_primary() { [[ $(primary) == "$1" ]] || { hacluster switchover "$1" --auto-approve && is_healthy; }; }
# follow TEXT: runs the command that `status` prints and that contains the text.
follow() { eval "$(status '.problems[]' | grep -o '`hacluster [^`]*`' | tr -d '`' | grep -F -m 1 -e "$1" || echo false)"; }
has_all_rows() { for host in "${HOSTS[@]}"; do [[ $(sql_on "$host" 'select count(*) from rows') == "$(sql 'select count(*) from rows')" ]] || return; done; }
has_backup() { prints 0 full hacluster backup list && on nas '! systemctl list-jobs | grep -q pgbackrest-backup'; }

install() {
    local ssh
    ssh=$(grep -E '^(user|key|known_hosts) += "' cluster.toml)
    printf '%s\n' "$(<"$here/cluster.toml")" '[ssh]' "$ssh" | sed "s/^version .*/version = ${POSTGRES:-17}/" >cluster.toml
    hacluster validate || sed -i '/^watchdog/d' cluster.toml # An earlier release lacks that value.
    apply
    log_in
    sql 'create table rows (id bigserial primary key); insert into rows default values'
    eventually has_backup
    is_converged
}

sweep() { /usr/bin/python3 "$here/sweep.py" >&3; }

[[ $1 == install* || $1 == download ]] || { log_in && is_healthy; }
run_phases "$@"
