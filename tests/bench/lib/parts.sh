# The parts of the benchmark. Each part_NAME function defines one comparison and measures it.
# shellcheck shell=bash disable=SC2154,SC2034 # variables are shared between the sourced files

ROUNDS=${HACLUSTER_BENCH_ROUNDS:-31}       # for runs that take less than a second
ROUNDS_FIRST=${HACLUSTER_BENCH_ROUNDS:-21}
ROUNDS_RIVALS=${HACLUSTER_BENCH_ROUNDS:-3} # for runs that take up to a minute
ROUNDS_SCALE=${HACLUSTER_BENCH_ROUNDS:-7}
COUNTS=(4 16 64)
STEPS=(44 440)
MANY=(256 1000)

BINARY=${HACLUSTER_BENCH_BINARY:-$ROOT/target/release/hacluster}
# hac DIR COMMAND...: runs hacluster on the inventory in DIR, inside the lab's network.
hac() {
    local dir=$1
    shift
    inside env -u HACLUSTER_FILE "$BINARY" "$1" -f "$dir/cluster.toml" "${@:2}"
}

# Measures the binary size, the startup time and validation, none of which needs a host.
part_small() {
    local largest home=$OUT/home key
    # Create the SSH keys that the inventories refer to, because validation checks that they exist.
    for key in "$home/.ssh/id_ed25519" "$LAB_CACHE/id_ed25519"; do
        mkdir -p "${key%/*}"
        [[ -e $key ]] || ssh-keygen -q -t ed25519 -N '' -f "$key"
    done
    largest=$(find "$ROOT/inventories" -name '*.toml' -size +0 -printf '%s %p\n' | sort -n | tail -n 1 | cut -d' ' -f2)
    make_work "$OUT/work-64-440" 440 64
    say "$(stat -c %s "$BINARY")" >"$OUT/binary"
    contestant help "$BINARY" --help
    contestant validate env HOME="$home" "$BINARY" validate -f "$largest"
    contestant validate-64-440 "$BINARY" validate -f "$OUT/work-64-440/cluster.toml"
    warm help validate validate-64-440
    rounds "$ROUNDS" help validate
    contestant validate-earlier "${HACLUSTER_BENCH_EARLIER:-}" validate -f "$OUT/work-64-440/earlier.toml"
    grep -v acknowledged_warnings "$OUT/work-64-440/cluster.toml" >"$OUT/work-64-440/earlier.toml"
    rounds "$ROUNDS" validate-64-440 ${HACLUSTER_BENCH_EARLIER:+validate-earlier}
}

# Measures the memory that validation needs if every host runs 50 applications.
part_applications() {
    local count
    for count in 30 300; do
        make_applications "$OUT/applications-$count" "$count" 50
        measure "applications-$count" /usr/bin/time -f %M -o "$OUT/memory-applications-$count" \
            "$BINARY" validate -f "$OUT/applications-$count/cluster.toml"
    done
}

# Compares plan, drift-check and apply on converged hosts with the baseline probe.
part_noop() {
    local work=$OUT/work-4-44
    ready_four
    contestant plan hac "$work" plan --detailed-exitcode
    contestant floor on_all "$work/probe"
    contestant drift-check hac "$work" drift-check
    contestant apply hac "$work" apply --auto-approve
    contestant true one_ssh "$(address_of bench1)" true
    warm plan floor drift-check apply true
    rounds "$ROUNDS" plan floor drift-check apply true
}

# Starts four hosts and applies the workload to them.
ready_four() {
    local work=$OUT/work-4-44
    [[ -e $work/cluster.toml ]] || make_work "$work" 44 4
    start_hosts 4
    hac "$work" apply --auto-approve >"$OUT/log/apply" 2>&1 || { tail "$OUT/log/apply" >&2; stop "hacluster's apply failed"; }
    keep_secrets "$work"
}

# Runs the tools that hacluster is compared with on hosts that hacluster has converged. Those tools
# must find nothing to change.
part_rivals() {
    local work=$OUT/work-4-44
    install_rivals
    ready_four
    count_steps 44
    mapfile -t HOSTS < <(hosts_named 4)
    make_rivals_work "$work"
    say "apt-get -q update && apt-get -q -y --no-install-recommends install ${RIVALS_HOSTS[*]}" >"$OUT/python.sh"
    on_each "$OUT/python.sh" 4
    contestant pyinfra in_rivals pyinfra -y hosts.py deploy.py
    contestant pyinfra-dry in_rivals pyinfra --dry hosts.py deploy.py
    contestant mitogen with_mitogen ansible-playbook site.yml
    contestant ansible in_rivals ansible-playbook site.yml
    contestant ansible-check in_rivals ansible-playbook --check --diff site.yml
    warm pyinfra mitogen ansible
    agree
    rounds "$ROUNDS_RIVALS" pyinfra pyinfra-dry mitogen ansible ansible-check
    still_done
}

in_rivals() { inside env -C "$OUT/work-4-44/rivals" ANSIBLE_CONFIG=ansible.cfg PATH="$VENV/bin:$PATH" "$@"; }

with_mitogen() {
    local plugins
    plugins=$(echo "$VENV"/lib/python3*/site-packages/ansible_mitogen/plugins/strategy)
    in_rivals env ANSIBLE_STRATEGY=mitogen_linear ANSIBLE_STRATEGY_PLUGINS="$plugins" "$@"
}

# Checks that the tools that hacluster is compared with reported no changes.
agree() {
    local tool
    for tool in ansible mitogen; do
        [[ $(grep -c 'changed=0 .*unreachable=0 .*failed=0' "$OUT/log/$tool") == 4 ]] ||
            stop "$tool reports changes on converged hosts: see $OUT/log/$tool"
    done
    # The columns of pyinfra's summary are hosts, success, error and no change.
    grep -qE 'Grand total +176 +- +- +176' "$OUT/log/pyinfra" ||
        stop "pyinfra reports changes on converged hosts: see $OUT/log/pyinfra"
}

# Checks that hacluster still finds nothing to change.
still_done() {
    hac "$OUT/work-4-44" plan --detailed-exitcode >"$OUT/log/still" ||
        stop "the other tool gives a different result: see $OUT/log/still"
}

# Compares the first apply, with only the packages installed, with a script that makes the same
# writes.
part_first() {
    local work=$OUT/work-4-44
    ready_four
    before first-apply on_each "$BENCH/work/undo.sh" 4
    before first-by-hand on_each "$BENCH/work/undo.sh" 4
    contestant first-apply hac "$work" apply --auto-approve
    contestant first-by-hand on_all "$work/first"
    warm first-apply first-by-hand
    still_done # the manual script must produce the same state
    rounds "$ROUNDS_FIRST" first-apply first-by-hand
}

# Compares changing one file, with and without a reload of its unit, with scp, mv and systemctl. By
# default hacluster watches the unit for 3 s after the reload, which the manual commands do not.
part_change() {
    local work=$OUT/work-4-44
    # Reset the hosts, because hacluster does not manage the files that the manual script created.
    start_hosts 4
    on_each "$BENCH/work/undo.sh" 4
    ready_four
    before edit edit_template 2
    before edit-by-hand edit_template 2
    before change edit_watched 3
    before change-unwatched edit_watched 0
    before change-by-hand edit_template 1
    contestant edit hac "$work" apply --auto-approve
    contestant edit-by-hand copy_by_hand 2 true
    contestant change hac "$work" apply --auto-approve
    contestant change-unwatched hac "$work" apply --auto-approve
    contestant change-by-hand copy_by_hand 1 'systemctl reload bench-1'
    warm edit edit-by-hand change change-unwatched change-by-hand
    rounds "$ROUNDS_FIRST" edit edit-by-hand change change-unwatched change-by-hand
    # Restore the templates and converge again, because later parts expect the original workload.
    make_work "$work" 44 4
    hac "$work" apply --auto-approve >"$OUT/log/changed"
}

# edit_template NUMBER: appends a unique line to a template.
edit_template() { say "edited = $EPOCHREALTIME" >>"$OUT/work-4-44/templates/service-$1.j2"; }

# edit_watched SECONDS: edits the template of a unit that reloads, and sets the unit's min_healthy.
edit_watched() {
    edit_template 1
    sed -i -E "s/(\"${WORK_UNITS[0]}.service\",)( on_change.* min_healthy = .,)?/\1 on_change = \"reload\", min_healthy = $1,/" \
        "$OUT/work-4-44/playbooks/base.toml"
}

# copy_by_hand NUMBER COMMAND: copies a file to all hosts in parallel, and then runs COMMAND on
# each.
copy_by_hand() {
    local host address file=${FILES[$1 - 1]} jobs=() job
    for host in $(hosts_named 4); do
        address=$(address_of "$host")
        sed -e "s/{{ host.name }}/$host/g" -e "s/{{ host.address }}/$address/g" \
            "$OUT/work-4-44/templates/service-$1.j2" >"$OUT/copied-$host"
        {
            one_scp "$OUT/copied-$host" "$address:$file.new" &&
                one_ssh "$address" "chown root:hac $file.new && chmod 0640 $file.new && mv $file.new $file && $2"
        } &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do wait "$job"; done
}

# Measures how plan scales with the number of hosts and resources.
part_scale() {
    local steps count all=${COUNTS[-1]} names
    allow_many_hosts
    start_hosts "$all"
    for steps in "${STEPS[@]}"; do
        make_work "$OUT/work-$all-$steps" "$steps" "$all"
        measure "first-apply-$all-$steps" hac "$OUT/work-$all-$steps" apply --auto-approve
        keep_secrets "$OUT/work-$all-$steps"
        names=()
        for count in "${COUNTS[@]}"; do
            [[ -e $OUT/work-$count-$steps/secrets.toml ]] || make_work "$OUT/work-$count-$steps" "$steps" "$count"
            scale_one "$count" "$steps"
            names+=("plan-$count-$steps" "floor-$count-$steps")
        done
        # Interleave all sizes, so that background load does not distort the comparison between
        # them.
        warm "${names[@]}"
        rounds "$ROUNDS_SCALE" "${names[@]}"
    done
}

scale_one() {
    local size=$1-$2 work=$OUT/work-$1-$2
    contestant "plan-$size" inside /usr/bin/time -f %M -o "$OUT/memory-$size" \
        "$BINARY" plan -f "$work/cluster.toml" --detailed-exitcode
    contestant "floor-$size" on_all "$work/probe"
}

# Measures plan on hundreds of converged hosts. One machine simulates them, with an sshd and
# separate directories for each.
part_many() {
    local count FIRST_HOST=101 SUBNET=10.100.0.0/16 PORT=2222
    rm -rf "$OUT/work-4-44"
    FIRST_HOST=1 SUBNET=192.168.15.0/24 PORT=22 ready_four
    carry_many
    for count in "${MANY[@]}"; do
        make_work "$OUT/work-$count-44" 44 "$count"
        contestant "plan-$count-44" inside /usr/bin/time -f %M -o "$OUT/memory-$count-44" \
            "$BINARY" plan -f "$OUT/work-$count-44/cluster.toml" --detailed-exitcode
        warm "plan-$count-44"
        rounds 1 "plan-$count-44"
    done
}
