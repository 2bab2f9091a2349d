# The start of the hand-written first apply. The `put` calls for the files and the commands for the
# units are appended to it. `put` writes as hacluster does: it sets the owner and mode before the
# rename, and syncs the file and its directory.
# shellcheck shell=sh disable=SC2317
set -eu
LC_ALL=C
export LC_ALL
dpkg -s ca-certificates dbus iproute2 openssh-client openssh-server procps sudo systemd-sysv >/dev/null
groupadd --system hac
for user in hac-reader hac-writer; do
    useradd --system --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin --groups hac $user
done
# put PATH: writes standard input to PATH.
put() {
    cat >"$1.new"
    chown root:hac "$1.new"
    chmod 0640 "$1.new"
    sync "$1.new"
    mv -T "$1.new" "$1"
    sync "${1%/*}"
}
