#!/bin/bash
# Performs one phase of the drill. Run it in the operator's directory, in the lab's network and in a
# mount namespace of its own. Arguments: the phase, and the lab's cache directory.
# shellcheck disable=SC2016 # A dollar sign in single quotes is meant for PostgreSQL or a node.
set -Eeuo pipefail
trap 'echo "failed at line $LINENO" >&2' ERR
here=$(dirname "$0") cache=$2
export PGSSLROOTCERT=$PWD/clients.crt PGCONNECT_TIMEOUT=10 PGCLIENTENCODING=UTF8
printf '%s\n' '192.168.15.211 one.example.org' '192.168.15.200 db.example.org' >hosts
mount --bind hosts /etc/hosts

# expect STATUS TEXT COMMAND...: fails unless the command exits with STATUS and prints TEXT.
expect() {
    local status=0
    "${@:3}" >last.log 2>&1 || status=$?
    [[ $status == "$1" && $(tr -s ' \n' ' ' <last.log) == *"$2"* ]] && return
    echo "$(tail -n 40 last.log)"$'\n'"expected status $1 and '$2', got status $status" >&2
    return 1
}
eventually() {
    local deadline=$((SECONDS + 90))
    until "$@" 2>/dev/null; do
        ((SECONDS < deadline)) || { "$@" && return; } || return
        sleep 2
    done
}
apply() {
    expect 0 '' hacluster apply --auto-approve "$@"
    cat last.log >>apply.log
    expect 0 '' hacluster plan --detailed-exitcode
}
# edited EXPRESSION COMMAND...: runs hacluster with a temporary edit of the inventory.
edited() (
    trap 'mv cluster.toml.original cluster.toml' EXIT
    sed -i.original "$1" cluster.toml
    hacluster "${@:2}"
)
url() { hacluster output --json --show-secrets "$1" | jq -r 'select(.type == "output").value'; }
# sql OUTPUT STATEMENT [URL_SUFFIX]: runs the statement with the URL of that output.
sql() { psql -XAtw -d "$(url "$1.url")${3-}" -c "$2"; }
admin() { sql postgres.postgres.base "$2" "&dbname=$1"; }

ssh_hosts() {
    ln -sf "$cache/id_ed25519" lab_key
    cp "$cache/known_hosts" known_hosts
    sed "s|RECIPIENT|$(ssh-keygen -yf lab_key | cut -d' ' -f1,2)|" "$here/cluster.toml" >cluster.toml
    for n in 1 2; do edited /^ssh_host/d ssh "node$n" ip address replace "192.168.15.21$n/24" dev host0; done
    # Without these host keys, any connection to the cluster addresses fails.
    sed -i '/192.168.15.10[12]/d' known_hosts
    expect 0 one.example.org hacluster hosts trust node1 node2 --accept-new
    expect 0 192.168.15.211 hacluster ssh node1 'echo $SSH_CONNECTION'
    expect 1 HAC-E194 edited 's/15.101/15.109/' plan
    expect 1 HAC-E194 edited 's/15.101/15.102/;t;s/15.102/15.101/' status
    apply
    hacluster output ca_certificate >clients.crt
}

check_objects() {
    local service sorted="select string_agg(w, ' ' order by w) from unnest('{Zoe,anna,Ärger,10,9}'::text[]) w"
    for service in postgres pgbouncer; do
        eventually expect 0 '10 9 anna Ärger Zoe' sql "$service.jan_40corp.example.*" "$sorted"
        expect 0 '9 10 anna Zoe Ärger' sql "$service.Jo*.a_3db*" "$sorted"
        expect 0 '10 9 Zoe anna Ärger LATIN1' sql "$service.app.accounts" "select ($sorted) || ' ' || getdatabaseencoding()"
        expect 0 "42s 9MB Asia/Tokyo it's a=b" sql "$service.jan*" \
            "select current_setting(unnest('{statement_timeout,work_mem,timezone,app.motto}'::text[]))"
        expect 0 first sql "$service.Jo*._d0*" 'table orders'
        expect 0 inherited sql "$service.app.copy" '\dn'
        expect 2 reject sql "$service.Jo*._d0*" 'select 1' '&dbname=copy'
        expect 2 reject sql "$service.jan*" 'select 1' "&dbname=$(url 'postgres.Jo*.a_3db*.url' | sed 's|.*/||; s|?.*||')"
    done
    eventually expect 0 'physical|' sql postgres.app.copy 'READ_REPLICATION_SLOT archive' '&replication=true'
}

objects() {
    cat "$here/objects.toml" >>cluster.toml
    apply
    sql 'postgres.app._d0*' "create table orders as select 'first' as item"
    check_objects
    expect 0 replica admin postgres 'show wal_level'
    expect 0 POSTGRES_JAN_40CORP_EXAMPLE_PASSWORD hacluster output --dotenv
}

dumps() {
    hacluster ssh node1 systemctl start dump-databases
    # Six databases and the roles.
    expect 0 7 hacluster ssh node1 'dump-databases list | cut -d. -f1 | sort -u | grep -c ^postgres-'
    expect 0 'postgres-a=b%2Fc' hacluster ssh node1 dump-databases list
}

drift() {
    expect 1 'cannot change `locale`' edited 's/de_DE.UTF-8/C/' apply --auto-approve
    expect 0 '' hacluster drift-check
    admin accounts 'begin read write; drop schema "Bücher"; commit'
    admin postgres 'alter role "jan@corp.example" set statement_timeout = 1000; alter database магазин reset all'
    admin postgres 'alter role app set lock_timeout = 7000'
    expect 2 postgres_schema:accounts/Bücher hacluster drift-check
    grep -F 'statement_timeout for jan@corp.example' last.log
    grep -F 'search_path in магазин' last.log
    apply
    expect 0 7s sql postgres.app.copy 'show lock_timeout'
}

# issue NAME ISSUER DAYS OPTION...: creates NAME.crt and NAME.key.
issue() { openssl req -x509 -newkey rsa:2048 -noenc -subj "/CN=$1" -keyout "$1.key" -out "$1.crt" -CA "$2.crt" -CAkey "$2.key" -days "${@:3}" 2>/dev/null; }
store_certificate() {
    issue server intermediate "$1" -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:db.example.org
    cat server.crt intermediate.crt >fullchain.crt
    hacluster secrets set db-certificate <fullchain.crt
    hacluster secrets set db-key <server.key
}
# Ends the replication connections, so that the replicas must verify the current certificate.
check_replication() {
    eventually admin postgres 'select pg_terminate_backend(pid, 5000) from pg_stat_replication'
    eventually expect 0 "$1" admin postgres "select count(*) from pg_stat_replication where state = 'streaming'"
}

certificate() {
    local keys='/^tls_san/a tls_certificate = "secret://db-certificate"\ntls_key = "secret://db-key"'
    openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=root -keyout root.key -out root.crt -days 99 2>/dev/null
    issue intermediate root 99
    hacluster secrets set db-ca <root.crt
    store_certificate 10
    sed -i '/^tls_san/a tls_ca = "secret://db-ca"' cluster.toml
    expect 1 HAC-E193 edited "$keys" plan
    apply
    sed -i "$keys" cluster.toml
    apply
    expect 1 '' grep -F -- "$(sed -n 3p server.key)" apply.log
    cp root.crt clients.crt
    expect 0 'db.example.org:6432/copy?sslmode=verify-full' hacluster output pgbouncer.app.copy.url
    check_replication 2
    expect 2 'certificate expires in 9 days' hacluster status
    expect 0 'pg_up 1' hacluster ssh node1 'systemctl restart prometheus-postgres-exporter; curl -s --retry 5 --retry-connrefused 127.0.0.1:9187/metrics | grep ^pg_up'
    [[ $(hacluster ssh leader hostname) == node3 ]] || expect 0 '' hacluster switchover -y node3
    check_replication 2
    check_objects
}

# The primary, node3, is down.
failover() {
    check_replication 1
    check_objects
    sed -i 's/^locale = "C"/&\nconnection_limit = 50/; s/default_transaction_read_only = true/&, jit = false/' cluster.toml
    expect 4 '' hacluster apply --auto-approve
    cat last.log >>apply.log
    expect 0 off sql postgres.app.accounts 'show jit'
}

presented() { openssl s_client -starttls postgres -connect "$1" </dev/null 2>/dev/null | openssl x509 -noout -serial; }

rejoin() {
    check_replication 2
    store_certificate 60
    apply
    for endpoint in 192.168.15.10{1,2,3}:{5432,6432}; do
        eventually expect 0 "$(openssl x509 -in server.crt -noout -serial)" presented "$endpoint"
    done
    eventually expect 0 'expires in 59 days' hacluster status
}

removal() {
    expect 1 HAC-E193 edited '/^tls_[ck]/d' plan
    sed -i '/^tls_certificate/d; /^tls_key/d' cluster.toml
    apply
    hacluster output ca_certificate >clients.crt
    check_replication 2
    sed -i '/^tls_ca/d; /^# Database objects/,$d' cluster.toml
    apply
    local app=postgres.app.postgres
    expect 0 first sql $app 'table "Q1 sales".orders' '&dbname=магазин'
    expect 0 '<public>' sql $app "select '<' || string_agg(nspname, ',') || '>' from pg_namespace where nspname !~ '_'" '&dbname=accounts'
    expect 0 public sql $app '\dn' '&dbname=copy'
    expect 0 '{{lock_timeout=7000}}' sql $app 'select array_agg(setconfig) from pg_db_role_setting'
    eventually expect 0 0 sql $app "select count(*) from pg_replication_slots where slot_name = 'archive'"
    # Idle pooled connections would prevent DROP DATABASE.
    for n in 1 2 3; do hacluster ssh "node$n" systemctl restart pgbouncer; done
    apply --allow-destroy
    expect 0 3 sql pgbouncer.app.postgres 'select count(*) from pg_database'
    expect 0 '' hacluster status
}

"$1"
