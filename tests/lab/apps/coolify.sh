#!/bin/sh
# A stand-in for the programs in Coolify's four images, selected by the name by which it is called. Every container
# serves the health paths, and every health check requests one of them.
set -eu
case ${0##*/} in
docker-entrypoint.sh)
    mkdir -p /tmp/www/api
    echo OK | tee /tmp/www/ready >/tmp/www/api/health
    for port in 8080 6001 6002; do httpd -f -p $port -h /tmp/www & done
    trap exit TERM
    wait
    ;;
*) wget -qO- http://127.0.0.1:8080/ready ;;
esac
