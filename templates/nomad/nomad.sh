#!/bin/sh
# Managed by hacluster. Runs nomad with the management token, unless the call names another agent or token.
case "${NOMAD_ADDR:+ -address} $*" in
*" -address"* | *" --address"*) ;;
*)
    export NOMAD_ADDR=https://127.0.0.1:4646 NOMAD_CACERT=/etc/nomad.d/ca.crt
    export NOMAD_TOKEN="${NOMAD_TOKEN-$(jq -r .management_token /etc/hacluster/nomad.json)}"
    ;;
esac
exec /usr/local/bin/nomad "$@"
