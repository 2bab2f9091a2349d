#!/bin/sh
# Managed by hacluster. Runs consul with the management token, unless the call names another agent or token.
case "${CONSUL_HTTP_ADDR:+-http-addr} $*" in
*-http-addr*) ;;
*) export CONSUL_HTTP_TOKEN="${CONSUL_HTTP_TOKEN-$(jq -r .management_token /etc/hacluster/consul.json)}" ;;
esac
exec /usr/local/bin/consul "$@"
