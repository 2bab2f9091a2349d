# shellcheck shell=bash
# Runs on a replica. Connects during a shutdown of PostgreSQL and sends nothing, as if the VIP had just moved.
set -eu
writer=$(pgrep -f '^postgres: .*background writer' --parent "$(pgrep -o -f '^/usr/lib/postgresql/.*--cluster_name')")
# The paused process holds up the shutdown, as the archiver does.
kill -STOP "$writer"
systemctl stop --no-block patroni
timeout 30 sh -c 'until pg_isready | grep -q rejecting; do sleep 0.2; done'
exec 3<>/dev/tcp/127.0.0.1/5432
sleep 0.5
kill -CONT "$writer"
SECONDS=0
systemctl stop patroni
took=$SECONDS
systemctl start patroni
echo "stopped in $took s"
((took < 20))
