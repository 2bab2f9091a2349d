# shellcheck shell=bash
# Assertions for drills that are written as shell scripts.
set -Eeuo pipefail
trap 'echo "line $LINENO of ${FUNCNAME[*]:-main} failed: $BASH_COMMAND" >&2' ERR

apply() { hacluster apply --auto-approve --no-diff; }

# prints STATUS TEXT COMMAND...: succeeds if the command exits with the status and its output has the text.
prints() {
    local output status=0
    output=$("${@:3}" 2>&1) || status=$?
    [[ $status == "$1" && $output == *"$2"* ]] && return
    echo "expected status $1 and '$2', got status $status and: $output" >&2
    return 1
}

# refusal TEXT COMMAND...: requires the command to fail, and prints the quoted command of its output that has the text.
refusal() {
    local output hint
    if output=$("${@:2}" 2>&1); then echo "expected a refusal, got: $output" >&2 && return 1; fi
    # shellcheck disable=SC2016 # the backticks are those of the message
    hint=$(tr -s ' \n' ' ' <<<"$output" | grep -o '`hacluster [^`]*`' | tr -d '`' | grep -F -e "$1" | sed -n 1p) ||
        { echo "no command with '$1' in: $output" >&2 && return 1; }
    echo "$hint"
}

is_converged() { prints 0 'No changes' hacluster plan --detailed-exitcode; }

# eventually COMMAND...: retries the command for two minutes, times HACLUSTER_LAB_SLOWER.
eventually() {
    local deadline=$((SECONDS + 120 * ${HACLUSTER_LAB_SLOWER:-1}))
    until "$@" 2>/dev/null; do
        ((SECONDS < deadline)) || { "$@"; return; }
        sleep 1
    done
}

# run_phases FUNCTION...: runs the functions in order, and logs their start times to phases.log.
# HACLUSTER_LAB_PHASES limits them to those that it names.
run_phases() {
    local phase
    for phase; do
        [[ " ${HACLUSTER_LAB_PHASES:-$phase} " == *" $phase "* ]] || continue
        echo "$(date +%T) $phase" | tee -a phases.log >&2
        "$phase"
    done
}
