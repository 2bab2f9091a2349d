# shellcheck shell=sh disable=SC2154 # the caller sets $unit
# Runs a oneshot unit, and prints the output of that run. The unit continues if the connection is lost.
# Starting a unit that is running already would only wait for that earlier run.
test "$(systemctl show -P ActiveState "$unit")" != activating || systemctl start "$unit" || :
since=$(date +%s.%6N)
output() { journalctl --sync && journalctl -q -o cat -n 12 --since "@$since" "_SYSTEMD_UNIT=$unit"; }
if error=$(systemctl start "$unit" 2>&1); then
    output
else
    { output | grep . || echo "$error"; } >&2
    exit 1
fi
