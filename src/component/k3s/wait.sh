# shellcheck shell=sh

# k3s_wait UNIT RESTARTS ACTION COMMAND...: waits until the command succeeds.
# Fails with K3s's last error after UNIT has restarted RESTARTS times.
k3s_wait() {
    until (shift 3 && "$@" >/dev/null 2>&1); do
        if [ "$(systemctl show -P NRestarts "$1")" -ge "$2" ]; then
            echo "K3s cannot $3:" >&2
            journalctl -q --no-pager -o cat -n 200 -u "$1" | grep level=fatal | tail -n 1 >&2
            exit 1
        fi
        sleep 0.5
    done
}
