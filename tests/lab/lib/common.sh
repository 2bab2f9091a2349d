# The lab's directories, hosts, addresses and namespace, and the helpers that all other files use
# for output, timing, waiting and locking.
# shellcheck shell=bash disable=SC2034 # variables are used by the other sourced files

CACHE=${HACLUSTER_LAB_CACHE:-$HOME/.cache/hacluster-lab}
IMAGES=${HACLUSTER_LAB_IMAGES:-$CACHE}
RUN=$CACHE/run           # state of the running lab, removed by `lab down`
STORE=$RUN/store         # the hosts' writable layers and snapshots
KEY=$CACHE/id_ed25519
KNOWN_HOSTS=$CACHE/known_hosts
NS=${HACLUSTER_LAB_NAMESPACE:-hac-lab}  # network namespace, and parent of the hosts' cgroups
GATEWAY=192.168.15.1
HOSTS=()                 # the selected hosts, set by `chosen`
DEFAULT_HOSTS=(node1 node2 node3 nas)

declare -A ADDRESS=(
    [node1]=192.168.15.101 [node2]=192.168.15.102 [node3]=192.168.15.103
    [nas]=192.168.15.50
    # node4 and the hosts after it are spares, for growing a cluster and for a witness.
    [node4]=192.168.15.104 [node5]=192.168.15.105 [witness]=192.168.15.51
)
# The hosts for tests/bench use .121 to .184, which avoids the other hosts and the VIPs.
BENCH_HOSTS=64
for ((n = 1; n <= BENCH_HOSTS; n++)); do ADDRESS[bench$n]=192.168.15.$((120 + n)); done

say() { printf '%s\n' "$*"; }
note() { printf 'lab: %s\n' "$*" >&2; }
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
    flock -w "${HACLUSTER_LAB_WAIT:-120}" "$LOCK_FD" || die "another lab command holds $CACHE/lock"
}

known() { [[ -n ${ADDRESS[$1]:-} ]] || die "no host '$1'; hosts: $(names "${!ADDRESS[@]}" | sed 's/bench[0-9]* //g')and bench1 to bench$BENCH_HOSTS"; }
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
