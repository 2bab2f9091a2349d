# shellcheck shell=sh
# Creates and starts LXC containers on Proxmox VE.

# hac_pct_unused ADDRESS: fails if the address responds, for example from the node's previous container.
hac_pct_unused() {
    ping -nq -c 1 -W 1 "$1" >/dev/null 2>&1 || return 0
    echo "another machine has the address $1; stop that machine, or choose another address" >&2
    exit 1
}

# hac_pct_create USER ID TEMPLATE OPTION...: the container's root accepts the SSH keys of USER.
hac_pct_create() {
    hac_keys=$(getent passwd "$1" | cut -d: -f6)/.ssh/authorized_keys
    shift
    grep -Ev '^[[:space:]]*(#|$)' "$hac_keys" >"$HAC_TMP/keys" || {
        echo "$hac_keys has no key to copy into the container; add your public key to that file" >&2
        exit 1
    }
    pct create "$@" --ssh-public-keys "$HAC_TMP/keys"
}

# hac_pct_start ID: starts a container, and waits until it has booted and listens for SSH.
hac_pct_start() {
    pct start "$1" || exit
    hac_wait "pct exec $1 -- ss -Hltn 'sport = :22' | grep -q . && pct exec $1 -- systemctl -q is-active multi-user.target ||
        { echo 'container $1 has not started an SSH server; use a template that has one'; false; }" 1 180 20
}
