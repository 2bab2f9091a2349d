#!/bin/sh
# Managed by hacluster. Exchanges a snapshot of K3s's etcd with the data backups, through the directory DATA_DIR.
set -eu
SNAPSHOTS=/var/lib/rancher/k3s/server/db/snapshots
kube() { /usr/local/bin/kubectl --request-timeout=20s --namespace=kube-system "$@"; }

# A cluster with this object continues the backups. A cluster that was created after a total loss does not.
has_copy() { kube get configmap hacluster-backups >/dev/null 2>&1; }

# The server whose controller manager is the leader takes the backup.
dump() {
    leader=$(kube get lease kube-controller-manager -o 'jsonpath={.spec.holderIdentity}')
    [ "${leader%_*}" = "$(uname -n)" ] || exit 75
    has_copy || kube create configmap hacluster-backups
    /usr/local/bin/k3s etcd-snapshot save "$1" --name backup
    for file in "$SNAPSHOTS"/backup-*; do
        rm -f "$DATA_DIR"/backup-*
        cp "$file" "$DATA_DIR/"
        /usr/local/bin/k3s etcd-snapshot delete "$1" "${file##*/}"
    done
}

# etcd appends the SHA-256 of the database to a snapshot.
verify() {
    set -- "$DATA_DIR"/backup-*
    [ "$(head -c -32 "$1" | sha256sum | cut -c 1-64)" = "$(tail -c 32 "$1" | od -An -v -tx1 | tr -d ' \n')" ]
}

load() {
    set -- "$DATA_DIR"/backup-*
    install -D -m 0600 "$1" "$SNAPSHOTS/restored-${1##*/backup-}"
    echo "Kubernetes is unchanged until you run \`hacluster k3s-snapshot restore restored-${1##*/backup-}\`"
}

case $1 in
dump) dump "--etcd-server=https://127.0.0.1:$2" ;;
has-copy) has_copy ;;
load | verify) "$1" ;;
*) exit 64 ;;
esac
