# shellcheck shell=sh disable=SC2154
# Waits for $unit to finish, and prints the backup's progress, such as `40 %`.
unit_property() { systemctl show --value -p "$1" "$unit"; }
# Wait until the unit's start job disappears, which happens when the backup has finished.
while systemctl list-jobs --no-legend "$unit" | grep -q start; do
    backup_info progress
    sleep 2
done
[ "$(unit_property Result)" = success ] || {
    # journald records no invocation for a process that has already exited.
    journalctl --sync
    { journalctl -q -o cat -n 20 "_SYSTEMD_INVOCATION_ID=$(unit_property InvocationID)" | grep . ||
        journalctl -q -o cat -n 20 --since -1min "_SYSTEMD_UNIT=$unit" + "_PID=$(unit_property ExecMainPID)"; } >&2
    exit 1
}
# A full backup makes up for a failed differential one, which `status` would report until the next.
case $unit in *@full.service) systemctl reset-failed pgbackrest-backup@diff.service 2>/dev/null || : ;; esac
