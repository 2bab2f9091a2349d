# Prints the measurements as Markdown tables, and shows whether each target was met.
# shellcheck shell=bash disable=SC2016,SC2153,SC2154 # Markdown backticks; variables shared between files

report() {
    : >"$OUT/targets"
    printf 'Measured on %s, %s cores, %s.\n' "$(date +%F)" "$(nproc)" "$("$BINARY" --version)"
    ! have plan || report_noop
    ! have first-apply || report_first
    ! have change || report_change
    ! have stack || report_stack
    ! { have plan-64-44 || have plan-256-44; } || report_scale
    ! have help || report_small
    ! have applications-300 || report_applications
    printf '\n| target | limit | found | |\n|---|---|---|---|\n'
    cat "$OUT/targets"
}

# These functions print a table cell with a time or a ratio. The cell is empty if nothing was
# measured.
cell() { if have "$1"; then seconds "$(median "$1")"; else printf ''; fi; }
cell_ratio() { if have "$1" && have "$2"; then times "$(ratio "$1" "$2")"; else printf ''; fi; }

# row TEXT APPLY CHECK: prints one tool's row from the measurements named APPLY and CHECK.
row() {
    printf '| %s | %s | %s | %s | %s | %s |\n' "$1" "$(cell "$2")" "$(cell_ratio "$2" apply)" \
        "$(cell "$3")" "$(cell_ratio "$3" plan)" "$(cell_ratio "$3" floor)"
}

report_noop() {
    printf '\nFour hosts, 44 steps (51 resources) each, nothing to do; medians of %d runs, of the other tools %d.\n\n' "$ROUNDS" "$ROUNDS_RIVALS"
    printf '| tool | no-op apply | × hacluster | check, dry run or plan | × hacluster | × the baseline |\n|---|---|---|---|---|---|\n'
    row 'hacluster `apply`, `plan`' apply plan
    row 'hacluster `drift-check`' none drift-check
    if have ansible; then
        row "ansible-core $(version_of ansible-core), pipelining, ControlPersist, forks 20" ansible ansible-check
        row "the same with mitogen $(version_of mitogen)" mitogen none
        row "pyinfra $(version_of pyinfra)" pyinfra pyinfra-dry
        target 'no-op plan, in pyinfra dry runs (1/25)' 0.04 "$(ratio plan pyinfra-dry)" 4 ' ×'
        target 'no-op plan, in Ansible checks (1/180)' 0.00556 "$(ratio plan ansible-check)" 5 ' ×'
    fi
    row 'the baseline: `ssh HOST sh -s` with a probe by hand, all at once, cold' none floor
    row 'one `ssh HOST true`, cold' none true
    target 'no-op plan against the baseline' 0.4 "$(ratio plan floor)" 2 ' ×'
    target 'drift-check against the baseline' 1 "$(ratio drift-check floor)" 2 ' ×'
}

# pair TEXT OURS THEIRS LIMIT: prints a row that compares two measurements, and records their ratio
# as a target.
pair() {
    printf '| %s | %s | %s | %s |\n' "$1" "$(cell "$2")" "$(cell "$3")" "$(cell_ratio "$2" "$3")"
    target "$1, against the same by hand" "$4" "$(ratio "$2" "$3")" 2 ' ×'
}

report_first() {
    printf '\n| first apply | hacluster | by hand, in parallel | |\n|---|---|---|---|\n'
    pair 'the same work, packages there' first-apply first-by-hand 1.15
}

report_change() {
    have first-apply || printf '\n| apply | hacluster | by hand, in parallel | |\n|---|---|---|---|\n'
    pair 'one changed file' edit edit-by-hand 1.5
    pair 'the same, and its unit reloads: watched for 3 s, the default' change change-by-hand 1.5
    pair 'the same with `min_healthy = 0`' change-unwatched change-by-hand 1.5
}

report_stack() {
    have first-apply || have change || printf '\n| first apply | hacluster | by hand, in parallel | |\n|---|---|---|---|\n'
    pair 'the whole database stack' stack stack-by-hand 1
}

# slope NAME STEPS FROM TO: prints the seconds per additional host between two host counts.
slope() { awk -v a="$(median "$1-$3-$2")" -v b="$(median "$1-$4-$2")" -v n=$(($4 - $3)) 'BEGIN { printf "%.6f", (b - a) / n }'; }

report_scale() {
    local steps count
    printf '\n| hosts × steps | no-op plan | the baseline | | plan, a host | peak memory |\n|---|---|---|---|---|---|\n'
    for steps in "${STEPS[@]}"; do
        for count in "${COUNTS[@]}" "${MANY[@]}"; do
            have "plan-$count-$steps" || continue
            printf '| %s × %s | %s | %s | %s | %s ms | %s MB |\n' "$count" "$steps" \
                "$(cell "plan-$count-$steps")" "$(cell "floor-$count-$steps")" \
                "$(cell_ratio "plan-$count-$steps" "floor-$count-$steps")" \
                "$(shown "$(awk -v t="$(median "plan-$count-$steps")" -v n="$count" 'BEGIN { print t * 1000 / n }')" 1)" \
                "$(shown "$(megabytes "$count-$steps")" 1)"
        done
    done
    for steps in "${STEPS[@]}"; do
        have "plan-64-$steps" || continue
        target "each host more, $steps steps: plan against the baseline" 0.6 \
            "$(of "$(slope plan "$steps" 4 64)" "$(slope floor "$steps" 4 64)")" 2 ' ×'
        target "growth from 16 to 64 hosts against 4 to 16, $steps steps" 1 \
            "$(of "$(slope plan "$steps" 16 64)" "$(slope plan "$steps" 4 16)")" 2 ' ×'
        target "memory at 64 hosts, $steps steps" 48 "$(megabytes "64-$steps")" 1 ' MB'
    done
    ! have plan-4-440 || target 'no-op plan, 4 hosts with 440 steps, against the baseline' 0.6 "$(ratio plan-4-440 floor-4-440)" 2 ' ×'
    report_many
}

report_many() {
    local count
    for count in "${MANY[@]}"; do
        ! have "plan-$count-44" || target "memory at $count hosts, 44 steps" 128 "$(megabytes "$count-44")" 1 ' MB'
    done
}

# GNU time reports memory in KiB.
megabytes() { awk '{ print $1 * 1024 / 1e6 }' "$OUT/memory-$1"; }

report_small() {
    target 'binary, stripped' 14 "$(awk '{ print $1 / 1e6 }' "$OUT/binary")" 1 ' MB'
    target '`--help`' 10 "$(awk -v t="$(median help)" 'BEGIN { print t * 1000 }')" 1 ' ms'
    target '`validate` of the largest inventory here' 30 "$(awk -v t="$(median validate)" 'BEGIN { print t * 1000 }')" 1 ' ms'
    printf '\n`validate` of 64 hosts × 440 steps: %s.\n' "$(cell validate-64-440)"
    ! have validate-earlier || target '`validate` against the earlier release' 1.5 "$(ratio validate-64-440 validate-earlier)" 2 ' ×'
}

report_applications() {
    target '`validate`, 30 hosts × 50 applications' 150 "$(megabytes applications-30)" 0 ' MB'
    target '`validate`, 300 hosts × 50 applications' 1500 "$(megabytes applications-300)" 0 ' MB'
    printf '\n`validate` of 50 applications: %s on 30 hosts, %s on 300.\n' "$(cell applications-30)" "$(cell applications-300)"
}
