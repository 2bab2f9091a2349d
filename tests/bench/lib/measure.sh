# Timing helpers: timed runs of a command, medians, ratios and the table of budgets.
# shellcheck shell=bash disable=SC2154 # variables are shared between the sourced files

# measure NAME COMMAND...: runs a command once. Appends its duration to times/NAME, except in a
# warm-up round, and writes its output to log/NAME. A failed run stops the benchmark.
measure() {
    local name=$1 log=$OUT/log/$1 start end status=0
    shift
    start=${EPOCHREALTIME/[.,]/}
    "$@" >"$log" 2>&1 </dev/null || status=$?
    end=${EPOCHREALTIME/[.,]/}
    ((status == 0)) || { tail -n 20 "$log" >&2; stop "$name ended with $status: $*"; }
    ((WARMING)) || awk -v us=$((end - start)) 'BEGIN { printf "%.6f\n", us / 1e6 }' >>"$OUT/times/$name"
}

declare -A CONTESTANTS=() BEFORE=()
# contestant NAME COMMAND...: registers the command that `rounds` runs for NAME.
contestant() { CONTESTANTS[$1]=$(printf '%q ' "${@:2}"); }
# before NAME COMMAND...: registers an untimed command that runs before each run of NAME.
before() { BEFORE[$1]=$(printf '%q ' "${@:2}"); }

# rounds N NAME...: runs the commands in turn for N rounds, so that background load affects all of
# them equally.
rounds() {
    local count=$1 round name
    shift
    for ((round = 1; round <= count; round++)); do
        for name; do
            eval "${BEFORE[$name]:-:}"
            eval "measure $name ${CONTESTANTS[$name]}"
        done
    done
}

# warm NAME...: runs one round without recording it.
warm() {
    WARMING=1
    rounds 1 "$@"
    WARMING=0
}

have() { [[ -s $OUT/times/$1 ]]; }

# median NAME: prints the median duration in seconds.
median() { sort -n "$OUT/times/$1" | awk '{ t[NR] = $1 } END { print t[int((NR + 1) / 2)] }'; }

# of A B: prints A / B.
of() { awk -v a="$1" -v b="$2" 'BEGIN { printf "%.6f\n", a / b }'; }
# ratio NAME OTHER: prints the ratio of the two medians.
ratio() { of "$(median "$1")" "$(median "$2")"; }

# shown NUMBER [DIGITS]: prints a number with DIGITS decimal places (default: 2).
shown() { awk -v n="$1" -v d="${2:-2}" 'BEGIN { printf "%.*f", d, n }'; }
# Formats a duration, with fewer decimal places for longer times.
seconds() { awk -v n="$1" 'BEGIN { printf n < 1 ? "%.3f s" : n < 10 ? "%.2f s" : "%.1f s", n }'; }
times() { awk -v n="$1" 'BEGIN { printf n < 10 ? "%.2f ×" : "%.0f ×", n }'; }

# budget WHAT LIMIT FOUND DIGITS UNIT: appends a row to the table of budgets.
budget() {
    local what=$1 limit=$2 found=$3 digits=$4 unit=$5
    awk -v w="$what" -v l="$limit" -v f="$found" -v d="$digits" -v u="$unit" 'BEGIN {
        verdict = f <= l ? "met" : sprintf("missed by %.0f %%", (f / l - 1) * 100)
        printf "| %s | ≤ %s%s | %.*f%s | %s |\n", w, l, u, d, f, u, verdict
    }' >>"$OUT/budgets"
}
