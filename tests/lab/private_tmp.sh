#!/bin/sh
# unshare --mount private_tmp.sh DIRECTORY COMMAND...: runs a command with a /tmp that shares only DIRECTORY.
set -eu
directory=$1
shift
cd "$directory"
mount -t tmpfs tmpfs /tmp
mkdir -p "$directory"
mount --no-canonicalize --bind . "$directory"
exec "$@"
