# Prints the measurements as Markdown tables, and shows whether each budget was met.
# shellcheck shell=bash disable=SC2016,SC2153,SC2154 # Markdown backticks; variables shared between files

report() {
    : >"$OUT/budgets"
    printf 'Measured on %s, %s cores, %s.\n' "$(date +%F)" "$(nproc)" "$("$BINARY" --version)"
    ! have plan || report_noop
    ! have first-apply || report_first
    ! have change || report_change
    ! have stack || report_stack
    ! have database-plan || report_database
    ! { have plan-64-44 || have plan-256-44; } || report_scale
    ! have help || report_small
    ! have applications-300 || report_applications
    printf '\n| budget | limit | found | |\n|---|---|---|---|\n'
    cat "$OUT/budgets"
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
    fi
    row 'the baseline: `ssh HOST sh -s` with a probe by hand, all at once, cold' none floor
    row 'one `ssh HOST true`, cold' none true
    budget 'no-op plan against the baseline' 0.5 "$(ratio plan floor)" 2 ' ×'
}

# pair TEXT OURS THEIRS [LIMIT]: prints a row that compares two measurements. LIMIT is the budget of their ratio.
pair() {
    printf '| %s | %s | %s | %s |\n' "$1" "$(cell "$2")" "$(cell "$3")" "$(cell_ratio "$2" "$3")"
    [[ -z ${4:-} ]] || budget "$1, against the same by hand" "$4" "$(ratio "$2" "$3")" 2 ' ×'
}

report_first() {
    printf '\n| first apply | hacluster | by hand, in parallel | |\n|---|---|---|---|\n'
    pair 'the same work, packages there' first-apply first-by-hand 1.8
}

report_change() {
    have first-apply || printf '\n| apply | hacluster | by hand, in parallel | |\n|---|---|---|---|\n'
    pair 'one changed file' edit edit-by-hand
    pair 'the same, and its unit reloads: watched for 3 s, the default' change change-by-hand
    pair 'the same with `min_healthy = 0`' change-unwatched change-by-hand
}

report_stack() {
    have first-apply || have change || printf '\n| first apply | hacluster | by hand, in parallel | |\n|---|---|---|---|\n'
    pair 'the whole database stack' stack stack-by-hand 1.15
}

report_database() {
    printf '\n| database cluster | hacluster | `ssh NODE true` | |\n|---|---|---|---|\n'
    pair '`plan`' database-plan database-true 1.5
    pair '`status`' database-status database-true 2
    pair '`drift-check`' database-drift-check database-true 2.5
    printf '\n'
    cat "$OUT/programs"
}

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
    have plan-64-44 || return 0
    budget 'memory at 64 hosts, 44 steps' 48 "$(megabytes 64-44)" 1 ' MB'
    budget 'time of a plan with 10 × the steps' 12 "$(ratio plan-64-440 plan-64-44)" 1 ' ×'
    budget 'memory of a plan with 10 × the steps' 12 "$(of "$(megabytes 64-440)" "$(megabytes 64-44)")" 1 ' ×'
}

# GNU time reports memory in KiB.
megabytes() { awk '{ print $1 * 1024 / 1e6 }' "$OUT/memory-$1"; }

report_small() {
    printf '\nThe binary has %s MB. `--help` takes %s, and `validate` of the largest example %s.\n' \
        "$(shown "$(of "$(<"$OUT/binary")" 1000000)" 1)" "$(cell help)" "$(cell validate)"
    printf '`validate` of 64 hosts × 440 steps: %s.\n' "$(cell validate-64-440)"
    ! have validate-earlier || printf 'Against the earlier release: %s.\n' "$(cell_ratio validate-64-440 validate-earlier)"
}

report_applications() {
    local small large
    small=$(megabytes applications-30) large=$(megabytes applications-300)
    printf '\n`validate` of 50 applications: %s and %s MB on 30 hosts, %s and %s MB on 300.\n' \
        "$(cell applications-30)" "$(shown "$small" 0)" "$(cell applications-300)" "$(shown "$large" 0)"
    budget 'time of `validate` with 10 × the hosts' 12 "$(ratio applications-300 applications-30)" 1 ' ×'
    budget 'memory of `validate` with 10 × the hosts' 12 "$(of "$large" "$small")" 1 ' ×'
}
