#!/bin/sh
# Managed by hacluster. Redis and Sentinel copy their settings into a state file, where a setting
# would stay in effect after its removal from `parameters`. This script runs before each start. It
# deletes the parameters of the previous start from the state file, and records the current names.
# usage: redis-forget-parameters STATE-FILE [NAME...]
set -e
state=$1
shift
if test -s "$state.parameters"; then
    sed -i -E "/^(sentinel )?($(tr ' ' '|' <"$state.parameters")) /d" "$state"
    sync "$state"
fi
printf %s "$*" >"$state.parameters"
