# shellcheck shell=sh
# shellcheck disable=SC2154 # launch_script in batch/mod.rs sets the variables and defines hac_body
# Starts a batch as the detached unit $hac_unit and streams its output. hac_body prints the batch,
# which is stopped after $hac_seconds. The output must have room for $hac_reserve bytes.
hac=/run/hacluster/$hac_unit
[ -d /run/hacluster ] || mkdir -m 0755 /run/hacluster
umask 077
mkdir -p "$hac.tmp"
if ! hac_body >"$hac.tmp/steps" || ! printf "%${hac_reserve}s" '' >"$hac.out"; then
    rm -rf "$hac.tmp" "$hac.out"
    hac_free=$(df -P -k /run/hacluster | sed -n '2s/.* \([0-9]*\)  *[0-9-]*% .*/\1/p')
    echo "nothing was run: not enough space in /run on this node ($hac_free KiB available); free some space there" >&2
    exit 1
fi
: >"$hac.out"
if [ -d /run/systemd/system ]; then
    systemd-run --quiet --collect --wait --unit="$hac_unit" --property=RuntimeMaxSec="$hac_seconds" \
        --property=RuntimeDirectory="hacluster/$hac_unit.tmp" --property=RuntimeDirectoryMode=0700 \
        sh -c "exec sh $hac.tmp/steps >$hac.out 2>&1" </dev/null &
else
    # shellcheck disable=SC2016 # the inner shell expands $1
    setsid sh -c "timeout -k 5 $hac_seconds"' sh "$1.tmp/steps" >"$1.out" 2>&1; rm -rf "$1.tmp"' sh "$hac" </dev/null &
fi
hac_pid=$!
tail -n +1 -f -s 0.01 --pid="$hac_pid" "$hac.out"
wait "$hac_pid"
hac_status=$?
[ ! -e "$hac.tmp" ] || rm -rf "$hac.tmp"
exit "$hac_status"
