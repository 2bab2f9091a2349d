# shellcheck shell=sh
# Drains and uncordons a Kubernetes node. An annotation records that hacluster cordoned the node, so
# that a later run can undo the cordon, and a node that an administrator cordoned stays cordoned.

# node_field NODE PATH: prints one field of the node, or nothing if the node has not joined.
node_field() {
    kubectl --request-timeout=20s get node "$1" --ignore-not-found -o "jsonpath={$2}"
}

# set_cordon NODE UNSCHEDULABLE ANNOTATION: sets both JSON values atomically.
set_cordon() {
    kubectl --request-timeout=20s patch node "$1" --type=merge \
        -p "{\"spec\": {\"unschedulable\": $2}, \"metadata\": {\"annotations\": {\"hacluster/cordoned\": $3}}}"
}

# drain NODE SECONDS: evicts the node's pods, as far as their disruption budgets allow.
drain() {
    name=$(node_field "$1" .metadata.name)
    [ -n "$name" ] || return 0
    is_cordoned=$(node_field "$1" .spec.unschedulable)
    [ "$is_cordoned" = true ] || set_cordon "$1" true '"true"'
    # The pods of a node that is not ready stay in the state Terminating, because no kubelet confirms their end.
    is_ready=$(node_field "$1" '.status.conditions[?(@.type=="Ready")].status')
    if [ "$is_ready" = True ]; then skip_after=0; else skip_after=1; fi
    kubectl drain "$1" --ignore-daemonsets --delete-emptydir-data --timeout="$2s" --skip-wait-for-delete-timeout="$skip_after"
}

# uncordon NODE: makes the node schedulable if hacluster cordoned it.
uncordon() {
    annotation=$(node_field "$1" .metadata.annotations.hacluster/cordoned)
    [ -z "$annotation" ] || set_cordon "$1" null null
}
