#!/bin/sh
# Managed by hacluster. Marks the node's address as permanent, until the DHCP client renews its lease.
# When K3s starts, flannel takes the first permanent address of the interface, which would otherwise be a VIP.
# usage: pin-address ADDRESS
set -euf
row=$(ip -4 -oneline address show to "$1/32")
[ -n "$row" ] || { echo "this node does not have the address $1 yet" >&2 && exit 1; }
case $row in *' dynamic '*) ;; *) exit 0 ;; esac
# A change resets the metric of the address's route, unless the metric is repeated.
metric=$(echo "$row" | grep -om1 'metric [0-9]*' || true)
# shellcheck disable=SC2086 # the row must split into its columns
set -- $row
# shellcheck disable=SC2086 # the metric has two words, or none
exec ip address change "$4" dev "$2" $metric valid_lft forever preferred_lft forever
