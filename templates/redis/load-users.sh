#!/bin/sh
# Managed by hacluster. Makes Redis or Sentinel read its ACL file again. Applications stay connected.
# usage: redis-load-users CONFIGURATION REDIS-CLI-OPTION...
configuration=$1
shift
response=$(
    {
        sed -n -E 's/^(masterauth|sentinel sentinel-pass) /auth hacluster /p' "$configuration"
        echo acl load
    } | redis-cli "$@" 2>&1 | paste -sd ' '
)
test "$response" = 'OK OK' || { echo "cannot load the ACL file: $response" >&2 && exit 1; }
