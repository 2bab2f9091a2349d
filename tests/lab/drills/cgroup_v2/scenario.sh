#!/bin/bash
# Checks that the lab's hosts run containers on a machine with only cgroup v2. That machine is a guest with
# a real kernel, in which phases.sh runs the lab. Requires root and x86-64, but no running lab.
# usage: scenario.sh
set -euo pipefail
shopt -s inherit_errexit
umask 022
export LC_ALL=C.UTF-8
LAB=$(readlink -f "$(dirname "${BASH_SOURCE[0]}")/../..")
# shellcheck source=../../lib/layout.sh
. "$LAB/lib/layout.sh"
for part in "$LAB"/../../src/cmd/rehearse/sandbox/scripts/*.sh "$LAB"/lib/{prepare,kubernetes,go_programs}.sh; do
    # shellcheck source=../../../../src/cmd/rehearse/sandbox/scripts/common.sh
    . "$part"
done
# shellcheck source=../../lib/guest.sh
. "$LAB/lib/guest.sh"

# Docker, and the dependencies of the K3s stand-in.
PACKAGES=(docker.io docker-cli containernetworking-plugins etcd-server etcd-client python3-yaml openssl)
TIMEOUT=$((1200 * ${HACLUSTER_LAB_SLOWER:-1}))
work=
summary="failed before the guest started"

finish() {
    stop_guest
    [[ -z $work ]] || rm -rf --one-file-system "$work"
    say "cgroup v2: $summary"
}
trap finish EXIT
trap 'summary=interrupted; exit 1' INT TERM HUP

need_root
kubernetes=$(ensure_kubernetes)
image=$(ensure_guest_image "${PACKAGES[@]}")
mkdir -p "$CACHE"
exec {one}>"$CACHE/cgroup-v2.lock"
flock --nonblock "$one" || die "another run of this scenario holds $CACHE/cgroup-v2.lock"
work=$CACHE/cgroup-v2
# A run that was killed leaves its directory behind.
rm -rf --one-file-system "$work"
mkdir "$work"
touch "$work/phases.log"
python3 -m zipapp "$LAB/k3s" --output "$work/k3s" --python /usr/bin/python3

start=$(now)
status=0
run_guest "$TIMEOUT" "$image" "$work" tests/lab/drills/cgroup_v2/phases.sh kubernetes="$kubernetes" || status=$?
cat "$work/phases.log" >&2
if [[ $status != 0 || ! -s $work/passed ]]; then
    tail -n 100 "$work/console.log" >&2
    summary="failed after $(since "$start") (limit $TIMEOUT s, guest status $status) in: $(tail -n 1 "$work/phases.log")"
    exit 1
fi
summary="Docker containers and a pod ran within their limits on Linux $(<"$work/passed"), in $(since "$start")"
