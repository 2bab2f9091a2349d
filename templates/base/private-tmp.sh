# A plan runs this script with every file system read-only, so the script then gets its own temporary directory.
# shellcheck shell=sh disable=SC2016
test -w "${TMPDIR:-/tmp}" ||
    exec unshare --mount sh -c 'mount -t tmpfs none "${TMPDIR:-/tmp}" && exec sh "$0" "$@"' "$0" "$@"
