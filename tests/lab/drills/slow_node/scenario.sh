# shellcheck shell=bash
# Installs the cluster that `init` writes, and tests it with a slow primary or with a switchover during a backup.
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$(dirname "${BASH_SOURCE[0]}")/../scenario_helpers.sh"
export HOME=$PWD HACLUSTER_FILE=new/cluster.toml
# The results go to descriptor 3.
exec 3>&1 >&2

throttle() { lab cpu node1 10; }

prepare() {
    lab kill nas
    mkdir -p .ssh new
    cp -p "$HACLUSTER_LAB_CACHE"/id_ed25519{,.pub} .ssh
    hacluster init 192.168.15.10{1,2,3} --name cold --accept-new
}

install() {
    apply
    echo "applied in $SECONDS s" >&3
}

converged() {
    is_converged
    prints 0 'No changes' apply
    eventually hacluster status
}

# The backup is frozen once it has begun, so that it cannot end before the switchover.
interrupted_backup() {
    local unit=pgbackrest-backup@full log=/var/log/pgbackrest/cold-backup.log
    lab sh node3 "while systemctl list-jobs | grep -q $unit; do sleep 1; done; : >$log
        systemctl start --no-block $unit
        timeout 120 sh -c 'until grep -q \"backup start archive\" $log; do sleep 0.05; done'
        systemctl kill -s STOP $unit"
    lab sh node3 'patronictl -c /etc/patroni/config.yml switchover --force'
    lab sh node3 "systemctl kill -s CONT $unit"
    eventually lab sh node3 "! systemctl list-jobs | grep -q $unit"
    prints 0 'because the primary has changed' lab sh node3 "journalctl -o cat --invocation 0 -u $unit"
    eventually hacluster status
}

# A guard that takes 12 s stands for a node that is slower still.
longer_probes() {
    mkdir -p new/playbooks
    printf '%s\n' '[playbook]' 'name = "slow"' 'title = "slow"' 'on = "base"' \
        '[[step]]' 'name = "slow"' 'command = { run = "true", unless = "sleep 12" }' >new/playbooks/slow.toml
    prints 1 probe_timeout apply
    printf '[ssh]\nprobe_timeout = "40s"\n' >>$HACLUSTER_FILE
    prints 0 'No changes' apply
}

run_phases "$@"
