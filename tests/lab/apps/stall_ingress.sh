# Suspends this node's Traefik pod for 8 s, and fails if the readiness of an ingress pod changes.
# shellcheck shell=sh
set -eu
transitions() {
    kubectl -n ingress get pods -o 'jsonpath={.items[*].status.conditions[?(@.type=="Ready")].lastTransitionTime}'
}
before=$(transitions)
pid=$(pgrep -xo traefik)
kill -STOP "$pid"
sleep 8
kill -CONT "$pid"
sleep 3
after=$(transitions)
if [ -z "$before" ] || [ "$before" != "$after" ]; then
    echo "a short stall changed the readiness of Traefik: $before, then $after" >&2
    exit 1
fi
