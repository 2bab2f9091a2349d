# The benchmark's hosts: starts numbered hosts in a separate lab, prepares them for the workload,
# and runs commands on them.
# shellcheck shell=bash disable=SC2154 # variables are shared between the sourced files

# The number of hosts that boot in parallel. More would only wait for each other.
AT_ONCE=8
# Each host's systemd uses about ten inotify instances, and the default limit for root is 128.
INOTIFY=/proc/sys/fs/inotify/max_user_instances

lab() { "$ROOT/tests/lab/lab" "$@"; }
inside() { nsenter --net="/run/netns/$HACLUSTER_LAB_NAMESPACE" -- "$@"; }

# on_all DIR: pipes each file DIR/ADDRESS to `ssh ADDRESS sh -s`, in parallel and over new
# connections.
on_all() { inside bash "$ROOT/tests/lab/cold-ssh.sh" "$LAB_CACHE" "$1"; }

# on_each SCRIPT COUNT: runs the same script on the first COUNT hosts.
on_each() {
    local dir=$OUT/each host
    rm -rf "$dir"
    mkdir -p "$dir"
    for host in $(hosts_named "$2"); do cp "$1" "$dir/$(address_of "$host")"; done
    on_all "$dir"
}

COLD=(-F none -i "$LAB_CACHE/id_ed25519" -o IdentitiesOnly=yes -o BatchMode=yes -o LogLevel=ERROR
    -o UserKnownHostsFile="$LAB_CACHE/known_hosts" -o GlobalKnownHostsFile=none
    -o ControlMaster=no -o ControlPath=none)
one_ssh() { inside ssh "${COLD[@]}" "root@$1" "${@:2}"; }
# one_scp FILE ADDRESS:PATH: copies a file to one host over a new SSH connection.
one_scp() { inside scp "${COLD[@]}" "$1" "root@$2"; }

allow_many_hosts() {
    INOTIFY_WAS=$(<$INOTIFY)
    ((INOTIFY_WAS >= 2048)) || say 2048 >$INOTIFY
}

# start_hosts COUNT: starts each host from bench1 to benchCOUNT that is not running yet.
start_hosts() {
    local -a names slice
    local from
    mapfile -t names < <(hosts_named "$1")
    for ((from = 0; from < ${#names[@]}; from += AT_ONCE)); do
        slice=("${names[@]:from:AT_ONCE}")
        lab up "${slice[@]}" >>"$OUT/log/lab"
    done
    on_each "$BENCH/work/units.sh" "$1"
}

# Makes bench1 respond on every address of 10.100.0.0/16, to simulate many hosts.
carry_many() {
    local first key
    first=$(address_of bench1)
    one_ssh "$first" 'command -v python3 || { apt-get -q update && apt-get -q -y --no-install-recommends install python3; }' \
        >"$OUT/log/python" 2>&1 </dev/null
    one_ssh "$first" "cat >/run/many.py && ip route replace local 10.100.0.0/16 dev lo &&
        { systemctl is-active --quiet many || systemd-run --quiet --unit many python3 /run/many.py; }" <"$BENCH/work/many.py"
    inside ip route replace 10.100.0.0/16 via "$first"
    key=$(ssh-keygen -F "$first" -f "$LAB_CACHE/known_hosts" | tail -n 1 | cut -d' ' -f2-)
    grep -q '^\[10.100' "$LAB_CACHE/known_hosts" || say "[10.100.*]:2222 $key" >>"$LAB_CACHE/known_hosts"
}

end_lab() {
    lab down >>"$OUT/log/lab" 2>&1 || true
    [[ -z ${INOTIFY_WAS:-} ]] || say "$INOTIFY_WAS" >$INOTIFY
}
