# The directories of a sandbox, and the helpers for output, timing, waiting and locking.
#
# The caller sets CACHE and IMAGES (directories), NS (the network namespace, and the parent of the hosts'
# cgroups), SUITE (the Debian release), GATEWAYS (the bridge's addresses with prefix length) and ADDRESS (the
# address of each host). It also defines `known`, `image_packages`, `host_name` and `host_network`.
# shellcheck shell=bash disable=SC2034 # variables are used by the other sourced files

SANDBOX=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
KNOWN_SUITES=(trixie bookworm)
KEYRING=/usr/share/keyrings/debian-archive-keyring.gpg
RUN=$CACHE/run           # state of the running lab, removed by `lab down`
STORE=$RUN/store         # the hosts' writable layers and snapshots
KEY=$CACHE/id_ed25519
KNOWN_HOSTS=$CACHE/known_hosts
HOSTS=()                 # the selected hosts, set by `chosen`

say() { printf '%s\n' "$*"; }
note() { printf '%s: %s\n' "${0##*/}" "$*" >&2; }
die() { note "$*"; exit 1; }

need_root() { [[ $EUID == 0 ]] || die "needs root: namespaces, overlay mounts and containers"; }

# Prints the current time in milliseconds since the epoch.
now() { local t=${EPOCHREALTIME/[.,]/}; say "${t%???}"; }

# since START_MS: prints the elapsed time, such as "1.9 s".
since() {
    local ms=$(($(now) - $1))
    printf '%d.%d s' $((ms / 1000)) $((ms % 1000 / 100))
}

# wait_for SECONDS COMMAND...: retries a command every 20 ms until it succeeds or the time is up.
wait_for() {
    local end=$(($(now) + $1 * 1000))
    shift
    until "$@"; do
        (($(now) < end)) || return 1
        sleep 0.02
    done
}

# Allows only one lab command at a time to make changes. Containers are started with this descriptor
# closed, so the lock never outlives the command.
lock() {
    mkdir -p "$CACHE"
    exec {LOCK_FD}>"$CACHE/lock"
    flock -w "${HACLUSTER_LAB_WAIT:-120}" "$LOCK_FD" || die "another ${0##*/} command holds $CACHE/lock"
}

names() { printf '%s\n' "$@" | sort | tr '\n' ' '; }

# Prints the hosts that have an overlay file system, and have therefore been created.
made_hosts() {
    local dir
    for dir in "$RUN"/hosts/*/; do
        [[ -e $dir/made ]] && basename "$dir"
    done
    return 0
}

# chosen [HOST...]: sets HOSTS to the given hosts, or to all hosts that have been created.
chosen() {
    local host
    if (($#)); then HOSTS=("$@"); else mapfile -t HOSTS < <(made_hosts); fi
    ((${#HOSTS[@]})) || die "no hosts: run 'lab up' first"
    for host in "${HOSTS[@]}"; do
        known "$host"
        [[ -e $RUN/hosts/$host/made ]] || die "$host was never made: run 'lab up $host'"
    done
}
