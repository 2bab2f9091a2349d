# Functions that keep the pods of CoreDNS on at least two nodes.
# shellcheck shell=sh
export KUBECACHEDIR=/run/k3s/kubectl-cache
system() { kubectl --request-timeout=5s -n kube-system "$@"; }

# Prints the name of one pod if several pods all run on the same node.
surplus_pod() {
    pods=$(system get pods -l k8s-app=kube-dns --field-selector 'status.phase!=Failed,status.phase!=Succeeded' --no-headers \
        -o custom-columns=:.metadata.name,:.spec.nodeName,:.metadata.deletionTimestamp) || return
    echo "$pods" | awk '$3 == "<none>" { pods++; name = $1; node = $2; count[node]++ }
        END { if (pods > 1 && count[node] == pods && node != "<none>") print name }'
}

is_spread() {
    replicas=$(system get deployment coredns -o 'jsonpath={.spec.replicas}') && pod=$(surplus_pod) &&
        [ "$replicas" -ge 2 ] && [ -z "$pod" ]
}

# A server's API is ready before its kubelet registers, and the scheduler spreads pods only across registered nodes.
wait_for_second_node() {
    deadline=$(($(date +%s) + 120))
    until nodes=$(system get nodes -o name) && [ "$(echo "$nodes" | wc -l)" -ge 2 ]; do
        [ "$(date +%s)" -lt "$deadline" ] || { echo 'no second Kubernetes node has registered within 120 s' >&2; return 1; }
        sleep 1
    done
}

spread() {
    wait_for_second_node && kubectl -n kube-system wait --for=create --timeout=60s deployment/coredns &&
        replicas=$(system get deployment coredns -o 'jsonpath={.spec.replicas}') && pod=$(surplus_pod) || return
    [ "$replicas" -ge 2 ] || system scale --replicas=2 deployment/coredns || return
    [ -z "$pod" ] || kubectl -n kube-system delete pod --timeout=60s "$pod"
}
