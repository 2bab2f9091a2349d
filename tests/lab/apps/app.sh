#!/bin/sh
# The application of the drills. The name by which the script is called selects its task, and every task
# that uses the database adds a row to the table `events`.
set -eu

# query URL SQL: keeps the password out of the arguments of psql, which every user of the node can read.
query() {
    login=${1%%@*}
    PGPASSWORD=${login##*:} psql -XAtq -c "$2" "${login%:*}@${1#*@}"
}

record() {
    query "$DATABASE_URL" "insert into events (kind, version) values ('$1', '$VERSION') returning 'row ' || id"
}

case ${0##*/} in
serve)
    [ "$VERSION" != crashing ] || { echo "cannot parse the configuration" >&2 && exit 1; }
    for directory in /tmp/www /tmp/www/api; do
        mkdir -p $directory
        for page in write read count headers; do echo "exec /bin/$page" >$directory/$page.cgi; done
    done
    echo '*.cgi:/bin/sh' >/tmp/httpd.conf
    echo "$VERSION $(hostname)" | tee /tmp/www/index.html >/tmp/www/api/index.html
    [ "$VERSION" = unhealthy ] || touch /tmp/www/health /tmp/www/api/health
    echo "serving version $VERSION"
    trap exit TERM
    httpd -f -p "$PORT" -h /tmp/www -c /tmp/httpd.conf &
    wait
    ;;
worker)
    trap exit TERM
    until record worker; do sleep 1; done
    sleep infinity &
    wait
    ;;
migrate)
    [ "$VERSION" != bad-migration ] || { echo "column \"name\" already exists" >&2 && exit 3; }
    query "$DATABASE_URL" 'create table if not exists events (id serial, kind text, version text)'
    record migration
    ;;
cleanup) record job ;;
write)
    row=$(record request)
    printf 'Content-Type: text/plain\r\n\r\n%s\n' "$row"
    ;;
count)
    login=${REDIS_URL%%@*}
    count=$(REDISCLI_AUTH=${login##*:} redis-cli -e --cacert /etc/hacluster/ca.crt -u "${REDIS_URL%%:*}://${REDIS_URL#*@}" incr visits)
    printf 'Content-Type: text/plain\r\n\r\nvisit %s\n' "$count"
    ;;
headers) printf 'Content-Type: text/plain\r\n\r\nforwarded host: %s.\n' "${HTTP_X_FORWARDED_HOST:-none}" ;;
read)
    is_replica=$(query "$DATABASE_READ_URL" 'select pg_is_in_recovery()')
    printf 'Content-Type: text/plain\r\n\r\n%s\n' "$is_replica"
    ;;
esac
