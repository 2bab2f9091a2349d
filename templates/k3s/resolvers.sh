#!/bin/sh
# Managed by hacluster. Prints the node's resolver settings without the servers that pods cannot reach. K3s would
# replace the whole file with a public server.
for file in /etc/resolv.conf /run/systemd/resolve/resolv.conf; do
    usable=$(grep -Esiv '^nameserver[[:space:]]+(127[.]|0[.]0[.]0[.]0|::1?[[:space:]]*$|fe80:)' "$file")
    if printf '%s\n' "$usable" | grep -q '^nameserver'; then
        printf '%s\n' "$usable"
        exit
    fi
done
exit 1
