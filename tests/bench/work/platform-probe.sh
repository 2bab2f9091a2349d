# The baseline for a plan of app-platform.toml: reads the managed objects, and queries the main services once.
# The caller sets the lists from the node's ledger.
# shellcheck shell=sh disable=SC2154,SC2086 # the lists must split into words
cd / || exit
curl -fsS --cacert /etc/patroni/tls/ca.crt https://127.0.0.1:8008/cluster https://127.0.0.1:8008/config &
runuser -u postgres -- psql -XAt -c 'table pg_roles' -c 'table pg_database' -c 'table pg_settings' &
{ docker ps && docker images; } &
stat -c '%F %a %U %G %n' $file $directory
sha256sum $file
dpkg-query -W $package
systemctl show -p Id,LoadState,ActiveState,UnitFileState,NeedDaemonReload $unit
nft list ruleset
sshd -T
wait
