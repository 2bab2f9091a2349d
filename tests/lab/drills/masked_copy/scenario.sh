# shellcheck shell=bash
# Copies a database from the backups of a production cluster on node1 to a staging cluster on node2.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"

export HACLUSTER_FILE=shop/staging.toml
COPY=(hacluster import backup shop/production.toml shop --confirm staging)

production() { hacluster --file shop/production.toml "$@"; }
sql() { lab enter "$1" runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 -d shop "${@:2}"; }
is() { [[ $(sql node2 -c "$1") == "$2" ]]; }
planted_files() { lab enter "$1" grep -rlaiE 'planted[- 0-9"]|PLANTED' /var/lib/postgresql /var/lib/hacluster /var/log /var/tmp; }
databases() { is "select string_agg(datname, ' ' order by datname) from pg_database where not datistemplate" "$1"; }

# write_inventory NAME NUMBER
write_inventory() {
    printf '[cluster]\nname = "%s"\nextends = "base.toml"\n\n[[node]]\nname = "node%s"\naddress = "192.168.15.10%s"\n\n' "$1" "$2" "$2"
    printf '[backup]\nhost = "node%s"\n' "$2"
} >"shop/$1.toml"

install_clusters() {
    local first
    mkdir shop
    { cat "$here/base.toml" && echo '[ssh]' && grep -E '^(user|key|known_hosts) ' cluster.toml; } >shop/base.toml
    write_inventory production 1
    write_inventory staging 2
    production apply --auto-approve --no-diff &
    first=$!
    apply
    wait $first
    sql node1 <"$here/shop.sql"
    production backup now
    sql node1 -c 'insert into orders (total) values (-1)'
    date -u +%FT%T.%6NZ >earlier
    sql node1 -c 'insert into orders (total) values (-2)' -c 'select pg_switch_wal()'
    sql node2 -c 'create table previous ()'
    planted_files node1
} >&2

refusals() {
    prints 1 'not marked as replaceable' "${COPY[@]}"
    cat "$here/staging.toml" >>shop/staging.toml
    prints 1 'both inventories describe' hacluster import backup shop/staging.toml shop --check
    echo '"customers.missing" = "hash"' >>shop/staging.toml
    prints 1 'customers.missing names no column' "${COPY[@]}"
    sed -i '$d' shop/staging.toml
    prints 1 'customers.phone, customers.remark' "${COPY[@]}"
    printf '"customers.%s" = "keep"\n' phone remark >>shop/staging.toml
    prints 0 orders.buyer hacluster import backup shop/production.toml shop --check
    is 'select count(*) from previous' 0
}

interrupted() {
    local run deadline=$((SECONDS + 120))
    "${COPY[@]}" &
    run=$!
    until [[ $(sql node2 -c "select count(*) from pg_stat_progress_copy where tuples_processed > 2000") != 0 ]]; do
        ((SECONDS < deadline))
    done
    kill -KILL $run
    eventually databases 'postgres shop'
    eventually prints 1 '' lab enter node1 test -e /var/lib/postgresql/17/beside
    is 'select count(*) from previous' 0
    prints 1 '' planted_files node2
} >&2

repository() { lab enter node1 find /srv/backups/postgres -type f -path '*/backup/*' -exec sha256sum {} + | sort; }

copy() {
    repository >checksums
    [[ -s checksums ]]
    "${COPY[@]}" --at "$(<earlier)" >&2
    repository | cmp - checksums
    databases 'postgres shop'
    is "select count(*), count(distinct name) from orders join customers on buyer = email and email ~ '@example.org$'" '200000|1000'
    is 'select min(total) from orders' -1
    is 'select count(*) from names join customers using (name) where shouted = upper(name)' 1000
    is 'select count(*) from "Sales"."Cards"' 2
    is 'select (select count(*) from pg_subscription) + (select count(*) from pg_user_mappings)' 0
    is "set role shop; insert into customers (email, born, profile) values ('new', now(), '{}') returning id" 1001
    apply >&2
    is_converged
    hacluster backup now --full >&2
    # The repository is encrypted, so its contents are searched in a restored copy.
    hacluster restore latest --clone >&2
    prints 1 '' planted_files node2
    lab enter node2 systemctl stop postgres-beside
    echo "no planted value on the staging node"
}

again() {
    local before
    before=$(sql node2 -c 'select email from customers where id = 1')
    "${COPY[@]}" >&2
    is 'select email from customers where id = 1' "$before"
    is 'select min(total) from orders' -2
    is 'select count(*) from customers' 1000
}

download() {
    "$("$here/../../../python")" -m venv django
    django/bin/pip install --quiet Django==6.1.4 'psycopg[binary]==3.3.11'
}

# django ADDRESS PASSWORD ARGUMENT...
django() { PGHOST=$1 PGPASSWORD=$2 PYTHONPATH=$PWD django/bin/python -B -m django "${@:3}" --settings settings; }

logins() {
    local source target login='from django.contrib.auth import authenticate; print(authenticate(username="ann", password="planted 1"))'
    source=(192.168.15.101 "$(production output postgres.shop.password)")
    target=(192.168.15.102 "$(hacluster output postgres.shop.password)")
    printf '%s\n' 'SECRET_KEY = "drill"' 'INSTALLED_APPS = ["django.contrib.auth", "django.contrib.contenttypes"]' \
        'DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "shop", "USER": "shop"}}' >settings.py
    django "${source[@]}" migrate
    DJANGO_SUPERUSER_PASSWORD='planted 1' django "${source[@]}" createsuperuser --noinput --username ann --email planted-1@example.com
    prints 0 ann django "${source[@]}" shell -v0 -c "$login"
    production backup now
    prints 1 auth_user.password "${COPY[@]}"
    grep '^"auth_user[.]' "$here/../../../../docs/guides/environments.md" >>shop/staging.toml
    "${COPY[@]}"
    prints 0 None django "${target[@]}" shell -v0 -c "$login"
    is "select count(*) from auth_user where password = '' and email ~ '@example.org$'" 1
} >&2

run_phases "$@"
