#!/bin/sh
# Managed by hacluster. Usage: is-primary STATE_FILE PORT ADDRESS ALL_ADDRESSES...
#
# Succeeds if the name should resolve to ADDRESS. An address takes over the name only while it is the only primary,
# so the former primary of a region that returns after a forced promotion does not get the name back.
set -eu
state=$1 port=$2 address=$3
shift 3

# Prints the start time of the primary at an address, which is the same through a VIP and the node's own address.
primary_at() {
    response=$(curl -qsf -m 2 --cacert "${0%/*}/ca.crt" "https://$1:$port/primary") || return
    printf %s "$response" | jq -r .postmaster_start_time
}

own=$(primary_at "$address")
[ "$(cat "$state" 2>/dev/null)" != "$address" ] || exit 0
rivals=$(
    for other; do
        [ "$other" = "$address" ] || primary_at "$other" &
    done | grep -vxF -- "$own" || :
)
[ -z "$rivals" ]
echo "$address" >"$state.$$"
mv "$state.$$" "$state"
