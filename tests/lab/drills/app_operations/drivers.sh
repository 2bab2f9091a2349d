# shellcheck shell=bash
# Checks the manual's table of drivers with the URLs that an application gets.

download_drivers() {
    # shellcheck source=tests/prepare.sh
    . "$HERE/../../../prepare.sh"
    install_packages libpostgresql-jdbc-java default-jdk-headless
    command -v npm >/dev/null || install_packages npm
    mkdir -p drivers
    npm install --silent --prefix drivers pg@8.23.1
    /usr/bin/python3 -m venv drivers/python
    drivers/python/bin/pip install --quiet asyncpg==0.32.0
    javac -d drivers "$HERE/drivers/Query.java"
    cp "$(lab program pgx)" drivers/pgx
}

# query DRIVER URL: prints the role of the server.
query() {
    local -x URL=${2//\/etc\/hacluster/$PWD}
    local sql="select case when pg_is_in_recovery() then '<standby>' else '<primary>' end"
    case $1 in
    libpq) /usr/bin/python3 -c 'import os, sys, psycopg2
cursor = psycopg2.connect(os.environ["URL"]).cursor(); cursor.execute(sys.argv[1]); print(*cursor.fetchone())' "$sql" ;;
    node) NODE_PATH=drivers/node_modules node "$HERE/drivers/query.js" "$sql" ;;
    asyncpg) drivers/python/bin/python "$HERE/drivers/query.py" "$sql" ;;
    pgx) drivers/pgx "$sql" ;;
    jdbc) java -cp drivers:/usr/share/java/postgresql.jar Query "$sql" ;;
    esac
}

# The URLs of a cluster without a VIP are derived from these: a list with the primary last, and an address that the
# certificate lacks.
drivers() {
    local driver one list writes other members=192.168.15.103:5432,192.168.15.102:5432,192.168.15.101:5432
    on node1 'ip address replace 192.168.15.77/32 dev host0'
    for driver in libpq pgx asyncpg jdbc node; do
        echo "driver: $driver"
        if [[ $driver == jdbc ]]; then
            one=$(variable JDBC) list=$(variable READ_JDBC) writes=${list/preferSecondary/primary}
        else
            one=$(variable DATABASE_URL) list=$(variable DATABASE_READ_URL) writes=${list/prefer-standby/read-write}
            prints 0 '<primary>' query $driver "$(variable DATABASE_DIRECT_URL)"
        fi
        other=${one/192.168.15.200/192.168.15.77}
        prints 0 '<primary>' query $driver "$one"
        prints 1 192.168.15.77 query $driver "$other"
        if [[ $driver == node ]]; then
            prints 1 'Invalid URL' query node "$list"
            prints 1 altnames query node "${other/verify-full/verify-ca}"
            prints 0 '<primary>' query node "${other/verify-full/verify-ca}&uselibpqcompat=true"
        else
            prints 0 '<standby>' query $driver "$list"
            prints 0 '<primary>' query $driver "${writes/192.168.15.101*:5432/$members}"
            prints 0 '<primary>' query $driver "${other/verify-full/verify-ca}"
        fi
    done
    on node1 'ip address delete 192.168.15.77/32 dev host0'
}
