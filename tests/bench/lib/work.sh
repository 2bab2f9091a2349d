# The workload: the same 44 (or 440) steps for every tool, generated from one list and one template.
# shellcheck shell=bash disable=SC2154 # variables are shared between the sourced files

WORK_PACKAGES=(ca-certificates dbus iproute2 openssh-client openssh-server procps sudo systemd-sysv)
WORK_USERS=(hac-reader hac-writer)
WORK_UNITS=(bench-1 bench-2 bench-3 bench-4 bench-5) # the last one is not enabled
DIRECTORIES=() FILES=()

# Hosts numbered 101 and higher are simulated on one machine.
FIRST_HOST=1 SUBNET=192.168.15.0/24 PORT=22
address_of() {
    local number=${1#bench}
    if ((number > 100)); then say "10.100.$((number / 200)).$((number % 200 + 1))"; else say "192.168.15.$((120 + number))"; fi
}
hosts_named() { printf 'bench%d\n' $(seq "$FIRST_HOST" $((FIRST_HOST + $1 - 1))); }

# Fills DIRECTORIES and FILES for a workload with the given number of steps. The package list, the
# group, each of the two users and each unit take one step. An eighth of all steps are directories,
# and the rest are files, eight per directory. A smaller workload is a prefix of a larger one.
count_steps() {
    local steps=$1 n directories
    directories=$((steps / 8))
    DIRECTORIES=(/etc/hac) FILES=()
    for ((n = 1; n < directories; n++)); do DIRECTORIES+=("/etc/hac/part-$n"); done
    for ((n = 1; n <= steps - 4 - ${#WORK_UNITS[@]} - directories; n++)); do
        FILES+=("/etc/hac/part-$(((n + 7) / 8))/service-$n.conf")
    done
}

# make_work DIR STEPS HOSTS: writes the inventory, playbook, templates and manual scripts to DIR.
make_work() {
    local dir=$1 steps=$2 count=$3 marker
    rm -rf "$dir"
    mkdir -p "$dir"/{playbooks,templates,probe,first}
    count_steps "$steps"
    mapfile -t HOSTS < <(hosts_named "$count")
    write_templates "$dir/templates"
    write_inventory >"$dir/cluster.toml"
    # The generated base.toml replaces the built-in playbook of the same name. Every host has the
    # role "base", so the workload runs everywhere and nothing else does.
    write_playbook >"$dir/playbooks/base.toml"
    marker=$({ "$BINARY" --json validate -f "$dir/cluster.toml" || :; } | jq -r '.help // empty' | grep -o 'based_on = "[0-9a-f]*"')
    sed -i "s/^\[playbook\]$/&\n$marker/" "$dir/playbooks/base.toml"
    write_by_hand "$dir"
    [[ ! -e $OUT/secrets.toml ]] || cp -p "$OUT/secrets.toml" "$dir/"
}

# All inventories describe the same cluster and must share one secrets file, because hosts that were
# set up with one set of secrets do not work with another.
keep_secrets() { cp -p "$1/secrets.toml" "$OUT/secrets.toml"; }

template_name() {
    local name=${1##*/}
    say "${name%.conf}"
}

write_templates() {
    local path name
    for path in "${FILES[@]}"; do
        name=$(template_name "$path")
        sed "s/NUMBER/${name#service-}/g" "$BENCH/work/service.conf.j2" >"$1/$name.j2"
    done
}

write_inventory() {
    local host
    cat <<END
[cluster]
name = "bench"

[network]
subnet      = "$SUBNET"
gateway     = "${SUBNET%.*}.1"
ntp_servers = []

[ssh]
user        = "root"
port        = $PORT
key         = "$LAB_CACHE/id_ed25519"
known_hosts = "$LAB_CACHE/known_hosts"
END
    for host in "${HOSTS[@]}"; do
        printf '\n[[node]]\nname    = "%s"\naddress = "%s"\n' "$host" "$(address_of "$host")"
    done
}

# quoted ITEM...: prints the items as "a", "b".
quoted() {
    local text
    text=$(printf '"%s", ' "$@")
    say "${text%, }"
}

enabled() { [[ $1 != "${WORK_UNITS[-1]}" ]]; }

write_playbook() {
    local path user unit
    cat <<END
[playbook]
name  = "base"
title = "the work of the benchmark"
on    = "base"

[[step]]
name    = "packages"
package = [$(quoted "${WORK_PACKAGES[@]}")]

[[step]]
name  = "group"
group = { name = "hac" }
END
    for user in "${WORK_USERS[@]}"; do
        printf '\n[[step]]\nname = "user %s"\nuser = { name = "%s", groups = ["hac"] }\n' "$user" "$user"
    done
    for path in "${DIRECTORIES[@]}"; do
        printf '\n[[step]]\nname = "folder %s"\ndirectory = { path = "%s", group = "hac", mode = "0750" }\n' "$path" "$path"
    done
    for path in "${FILES[@]}"; do
        printf '\n[[step]]\nname = "%s"\nfile = { path = "%s", template = "%s.j2", group = "hac", mode = "0640" }\n' \
            "$(template_name "$path")" "$path" "$(template_name "$path")"
        [[ $path != "${FILES[0]}" ]] || printf 'notify = ["%s"]\n' "${WORK_UNITS[0]}"
    done
    for unit in "${WORK_UNITS[@]}"; do
        printf '\n[[step]]\nname = "%s"\nunit = { name = "%s.service", state = "started"%s }\n' \
            "$unit" "$unit" "$(! enabled "$unit" || say ', enabled = true')"
    done
}

# Writes the baseline probe for each host. For up to four hosts, also writes the manual first apply.
write_by_hand() {
    local dir=$1 host address
    [[ ${#HOSTS[@]} -gt 4 ]] || write_first >"$dir/first.sh"
    for host in "${HOSTS[@]}"; do
        address=$(address_of "$host")
        cp "$BENCH/work/probe.sh" "$dir/probe/$address"
        [[ ! -e $dir/first.sh ]] ||
            sed -e "s/{{ host.name }}/$host/g" -e "s/{{ host.address }}/$address/g" "$dir/first.sh" >"$dir/first/$address"
    done
}

write_first() {
    local path
    cat "$BENCH/work/first.sh"
    say "install -d -m 0750 -o root -g hac ${DIRECTORIES[*]}"
    for path in "${FILES[@]}"; do
        say "put $path <<'END'"
        cat "$dir/templates/$(template_name "$path").j2"
        say END
    done
    say "systemctl --quiet enable ${WORK_UNITS[*]:0:4}"
    say "systemctl start ${WORK_UNITS[*]}"
}

# make_applications DIR HOSTS APPLICATIONS: writes an inventory in which every host runs every application.
make_applications() {
    local dir=$1 number FIRST_HOST=101 SUBNET=10.100.0.0/16
    mkdir -p "$dir"
    mapfile -t HOSTS < <(hosts_named "$2")
    {
        write_inventory
        printf '\n[docker]\n\n[edge]\nhosts = ["%s"]\n' "${HOSTS[0]}"
        for ((number = 1; number <= $3; number++)); do
            printf '\n[[app]]\nname  = "app%d"\nimage = "example/app:1"\nnames = ["app%d.example.org"]\n' "$number" "$number"
        done
    } >"$dir/cluster.toml"
}
