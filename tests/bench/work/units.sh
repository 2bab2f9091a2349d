# Runs on a host and creates the five units of the workload, stopped, as a package would install
# them.
# shellcheck shell=sh
set -eu
for n in 1 2 3 4 5; do
    cat >/usr/lib/systemd/system/bench-$n.service <<END
[Unit]
Description=service $n of the benchmark
[Service]
Type=exec
ExecStart=/usr/bin/sleep infinity
ExecReload=/bin/sh -c 'kill -s WINCH \$MAINPID'
[Install]
WantedBy=multi-user.target
END
done
systemctl daemon-reload
