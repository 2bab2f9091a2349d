# shellcheck shell=bash
# Runs on a Docker node. Builds a stand-in for PgCat that forwards every connection to the server that a repeated
# prepared write reaches after a read: the replica if the configuration splits reads, and otherwise the primary.
set -eu
cd "$(mktemp -d)"
install -D -t bin /usr/bin/busybox
cat >bin/pgcat <<'END'
#!/bin/busybox sh
trap exit INT
role=primary
! grep -qx 'query_parser_read_write_splitting = true' "$1" || role=replica
nc -ll -p "$(sed -n 's/^port = //p' "$1")" -e /bin/busybox nc 127.0.0.1 "$(sed -n 's/.* \([0-9]*\), "'$role'".*/\1/p' "$1")" &
wait
END
chmod 0755 bin/pgcat
tar -c . | docker import -c 'ENV PATH=/bin' - example.org/pgcat:1
