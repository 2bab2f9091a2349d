#!/bin/sh
# Managed by hacluster. Checks a pgbouncer.ini, because a reload only logs an invalid file.
# usage: pgbouncer-check FILE
#
# PgBouncer has no option for this. It parses the file, and then refuses to run as root.
copy=$(mktemp) || exit
trap 'rm -f "$copy"' EXIT
sed -E '/^(logfile|user) *=/d' "$1" >"$copy" || exit
output=$(timeout 5 /usr/sbin/pgbouncer "$copy" 2>&1)
case $output in
*'should not run as root'*) ;;
*) printf '%s\n' "$output" >&2 && exit 1 ;;
esac
