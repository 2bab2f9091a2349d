# The baseline ("floor" in the scripts): a minimal hand-written script that reads, in one pass, all
# the state that determines whether a host has converged. It is read-only, and must be kept as fast
# as possible.
# shellcheck shell=sh
LC_ALL=C
export LC_ALL
uname -n
stat -c '%F %a %U %G %n' /etc/hac /etc/hac/*/ /etc/hac/*/*
sha256sum /etc/hac/*/*
# shellcheck disable=SC2016 # dpkg-query expands these fields
dpkg-query -W -f '${Package} ${db:Status-Abbrev}\n' ca-certificates dbus iproute2 openssh-client \
    openssh-server procps sudo systemd-sysv
systemctl show -p Id,LoadState,ActiveState,UnitFileState,NeedDaemonReload \
    bench-1 bench-2 bench-3 bench-4 bench-5
getent passwd hac-reader hac-writer
getent group hac
