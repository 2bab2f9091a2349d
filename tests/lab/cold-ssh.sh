# Runs `ssh HOST sh -s` over new connections to the hosts in parallel, each with its own probe
# script. This is the baseline for the speed of `hacluster plan`. It runs in the lab's network.
# usage: bash cold-ssh.sh CACHE DIR, where DIR/ADDRESS is the script for ADDRESS
# shellcheck shell=bash
cache=$1 status=0 jobs=()
for script in "$2"/192.168.15.*; do
    ssh -F none -i "$cache/id_ed25519" -o IdentitiesOnly=yes -o BatchMode=yes -o LogLevel=ERROR \
        -o UserKnownHostsFile="$cache/known_hosts" -o GlobalKnownHostsFile=none \
        -o ControlMaster=no -o ControlPath=none \
        "root@${script##*/}" sh -s <"$script" >/dev/null 2>&1 &
    jobs+=($!)
done
for job in "${jobs[@]}"; do wait "$job" || status=$?; done
# A probe may exit with the status of its last query, so only 255, an error of ssh itself, is a
# failure.
((status != 255))
