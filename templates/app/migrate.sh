#!/bin/sh
# Managed by hacluster. Runs the migration of an application on Kubernetes as the Job `migration`. The
# completed Job stays, as the record of the image that was migrated.
#
# usage: hacluster-migrate is-done NAME IMAGE
#        hacluster-migrate run NAME IMAGE <MANIFEST
set -eu
name=$2 image=$3
export KUBECACHEDIR=/run/k3s/kubectl-cache

kube() { kubectl --request-timeout=20s -n "$name" "$@"; }

# Prints the Job's image and its conditions, or nothing if there is no Job.
state() {
    kube get job migration --ignore-not-found \
        -o 'jsonpath={.spec.template.spec.containers[0].image} {.status.conditions[?(@.status=="True")].type}'
}

is_done() {
    case $(state) in "$image "*Complete*) ;; *) return 1 ;; esac
}

# The Job's own deadline ends this loop.
wait_for_job() {
    while :; do
        current=$(state)
        case $current in '' | *' '*Complete* | *' '*Failed*) return ;; esac
        sleep 1
    done
}

run() {
    manifest=$(cat)
    # An interrupted `apply` may have left a migration running, and two must never overlap.
    wait_for_job
    if is_done; then return; fi
    kube get namespace "$name" >/dev/null 2>&1 || kube create namespace "$name" >/dev/null
    kube delete job migration --ignore-not-found >/dev/null
    printf '%s\n' "$manifest" | kube apply --server-side --force-conflicts --field-manager=hacluster-migration -f - >/dev/null
    wait_for_job
    kube logs job/migration --tail 30 --pod-running-timeout 5s >&2 || :
    if is_done; then return; fi
    reason=$(kube get job migration -o 'jsonpath={.status.conditions[?(@.type=="Failed")].message}')
    echo "the migration of $image failed, so nothing was released: $reason" >&2
    return 1
}

case $1 in
is-done) is_done ;;
run) run ;;
*) exit 2 ;;
esac
