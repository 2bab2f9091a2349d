#!/bin/sh
# Prints why Patroni's pre_promote hook keeps this member from becoming the primary.
# The hook itself is never run here, because a user's hook may fence another host.
hook=$(sed -n 's/^ *pre_promote: *["'\'']\{0,1\}\([^ "'\'']*\).*/\1/p' /etc/patroni/config.yml 2>/dev/null)
case $hook in
'') exit 0 ;;
/*) [ -x "$hook" ] || { echo "missing $hook"; exit 0; } ;;
esac
status=$(journalctl -q -o cat -u patroni.service --since -5min -n 200 2>/dev/null |
    sed -n 's/.*pre_promote script .* exited with \(-\{0,1\}[0-9]*\)$/\1/p' | tail -n 1)
[ "${status:-0}" = 0 ] || echo "failed $hook $status"
