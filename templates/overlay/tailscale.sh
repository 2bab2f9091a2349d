#!/bin/sh
# Managed by hacluster: logs the node in to its tailnet.
set -eu

# is_logged_in SERVER: `tailscale status` also succeeds for a node that is logged out.
is_logged_in() {
    tailscale status --json --peers=false | jq -e '.BackendState == "Running"' >/dev/null &&
        tailscale debug prefs | jq -e --arg server "$1" \
            '.ControlURL | sub("//login.tailscale.com"; "//controlplane.tailscale.com") == $server' >/dev/null
}

# log_in SERVER NAME <AUTH_KEY: leaves DNS, routes and the firewall alone, because each could cut off SSH.
log_in() {
    key=$(mktemp -p /run)
    trap 'rm -f "$key"' EXIT
    cat >"$key"
    timeout 70 tailscale up --timeout=60s --auth-key="file:$key" --login-server="$1" --hostname="$2" \
        --accept-dns=false --accept-routes=false --netfilter-mode=off || {
        echo "cannot log in to $1: check that the server is reachable, and that the auth key is valid and reusable" >&2
        exit 1
    }
}

# check_address NAME ADDRESS
check_address() {
    assigned=$(tailscale ip -4)
    [ "$assigned" = "$2" ] || {
        echo "the tailnet assigned $assigned to $1, not $2: set address = \"$assigned\" for this node, and apply again" >&2
        exit 1
    }
    hacluster-overlay wait
}

case $1 in
is-logged-in) is_logged_in "$2" ;;
log-in) log_in "$2" "$3" ;;
check-address) check_address "$2" "$3" ;;
*) exit 2 ;;
esac
