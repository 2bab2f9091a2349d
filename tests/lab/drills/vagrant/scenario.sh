# shellcheck shell=bash disable=SC2016
# Runs Vagrant as the user ops on the NAS, which leaves the lab's network because the containers have the same addresses.
ROOT=$(readlink -f "$(dirname "${BASH_SOURCE[0]}")/../../../..")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$ROOT/tests/lab/drills/scenario_helpers.sh"
# The results go to descriptor 3.
exec 3>&1 >&2

on() { lab enter nas sh -ec "$1"; }
as_user() { lab enter nas env -i /usr/sbin/runuser -l ops -c "set -e; cd vagrant; $1"; }
# commands HEADING: prints the shell commands of a section of the README.
commands() { sed -n "/^## $1/,/^## /p" "$ROOT/vagrant/README.md" | sed -n '/^```sh/,/^```/{/^```/!p}'; }
leftovers() { on 'docker ps -aq; docker network ls -q; docker volume ls -q; find /home/ops /tmp /var/tmp | sort'; }

# The hosts have no mirror, so `box` runs on this machine, with the engine of the NAS.
download() {
    lab kill node1 node2 node3 && lab memory 8192
    lab packages vagrant docker.io docker-cli
    tar -C "$ROOT" -c --exclude='*.box' --exclude=.vagrant vagrant/{README.md,Vagrantfile,box,cluster.toml,docker,test} \
        tests/lab/drills/scenario_helpers.sh | on 'tar -C /home/ops -x && chown -R ops: /home/ops'
    prints 1 'install the package vagrant' as_user ./test
    yes | as_user "$(commands 'Use Docker' | sed -n 1,2p)" >/dev/null || ((PIPESTATUS[1] == 0))
    on 'systemctl stop systemd-networkd.socket systemd-networkd; ip address flush dev host0'
    mkdir -p client
    printf '%s\n' '#!/bin/sh' 'exec lab enter nas /usr/bin/docker "$@"' >client/docker && chmod +x client/docker
    PATH=$PWD/client:$PATH "$ROOT/vagrant/box" docker
}

failures() {
    local before
    install "$(command -v hacluster)" "$(lab root nas)/usr/local/bin/hacluster"
    before=$(leftovers)
    prints 1 'install vagrant-libvirt' as_user './test libvirt'
    prints 1 'install docker.io' as_user 'DOCKER_HOST=unix:///none ./test'
    on 'mv /usr/bin/ssh-keygen /root/'
    prints 1 'install the package openssh-client' as_user ./test
    on 'mv /root/ssh-keygen /usr/bin/'
    # The plan fails, after the machines have started.
    prints 1 'first_apply' as_user 'HACLUSTER_TARGET=nothing ./test docker'
    diff <(echo "$before") <(leftovers)
}

integration_test() {
    local before
    before=$(leftovers)
    as_user "$(commands 'Run the integration test')" | tee test.log
    tail -n 1 test.log | grep 'passed with docker' >&3
    diff <(echo "$before") <(leftovers)
}

readme() {
    local provider
    provider=$(commands 'Use Docker' | tail -n 1)
    prints 1 'create it with `ssh-keygen' as_user "$provider; vagrant up"
    as_user 'ssh-keygen -q -t ed25519 -N "" -f ~/.ssh/id_ed25519'
    # `apply` asks for its confirmation on a terminal.
    commands 'Start the cluster' | as_user 'cat >../start'
    as_user "$provider"'; { timeout 300 sh -c "until grep -qs \"Do you want\" ../typed; do sleep 1; done"; echo yes; } |
        script -qefc "sh -e ../start" ../typed' >start.log || { tail -n 30 start.log && false; }
    prints 0 unreachable as_user "set +e; $(commands 'Simulate a power failure')"
    eventually as_user 'hacluster status'
    as_user "$(commands 'Delete the cluster')"
    [[ -z $(on 'docker ps -aq; docker volume ls -q; docker network ls -qf name=hacluster') ]]
}

run_phases "$@"
