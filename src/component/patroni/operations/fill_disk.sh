# shellcheck shell=sh

# fill_disk FILE: grows FILE until its file system is full. Each round takes only half of the free
# space, because a request for all of it fails if another process writes in the meantime.
fill_disk() {
    : >>"$1"
    for _ in $(seq 60); do
        free=$(df -B1 --output=avail "$1" | tail -n 1)
        [ "$free" -gt 0 ] || return 0
        fallocate -o "$(stat -c %s "$1")" -l $((free > 4096 ? free / 2 : free)) "$1" || break
    done
    [ "$free" -lt 1048576 ]
}
