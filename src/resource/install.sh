# shellcheck shell=sh
# One transaction of apt, and the programs that the scripts of its packages find meanwhile.

# hac_install PACKAGE[=VERSION]...: files that people changed stay.
hac_install() {
    hac_postpone
    hac_installed=0
    hac_apt -y --no-install-recommends -o Dpkg::Use-Pty=0 \
        -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold \
        -o "DPkg::Path=${HAC_HELD:+$HAC_STATE/hold:}$HAC_STATE/postpone:/usr/sbin:/usr/bin:/sbin:/bin" \
        install "$@" || hac_apt_there "$@" || hac_installed=$?
    hac_compile
    return "$hac_installed"
}

# hac_hold UNIT...: packages' scripts neither stop nor restart these units; they
# are restarted in their turn. What those scripts call is found first in a folder
# that is in nobody else's PATH: left behind by a run that was killed, it does
# nothing. Not in /run, which may be mounted noexec.
hac_hold() {
    HAC_HELD=$*
    mkdir -p "$HAC_STATE/hold"
    for hac_tool in deb-systemd-invoke invoke-rc.d; do
        cat >"$HAC_STATE/hold/$hac_tool" <<'END'
#!/bin/sh
# Made by hacluster for the scripts of packages that it updates.
PATH=${PATH#*/hold:}
tool=${0##*/}
case " $* " in *' start '*) exec "$tool" "$@" ;; esac
held=
for word; do
    shift
    case " $HAC_HELD " in
    *" ${word%.service}.service "*) held="$held $word" ;;
    *) set -- "$@" "$word" ;;
    esac
done
if [ -n "$held" ]; then
    echo "$tool:$held stays as it is, and is restarted in its turn"
    # What is left is the action, or other units of the same package.
    if [ "$tool" = invoke-rc.d ] || [ $# -lt 2 ]; then exit 0; fi
fi
exec "$tool" "$@"
END
        chmod 0755 "$HAC_STATE/hold/$hac_tool"
    done
    PATH=$HAC_STATE/hold:$PATH
    export HAC_HELD PATH
}

# hac_postpone: two chores that package after package asks for are only noted. The database's
# packages ask 11 times that systemd reads its units, and 18 times that Python is compiled.
# hac_settle and hac_compile do them. A new unit can start before: systemd reads it then. Ahead
# of any other call that needs it, systemd reads its units at once.
hac_postpone() {
    mkdir -p "$HAC_STATE/postpone"
    cat >"$HAC_STATE/postpone/systemctl" <<'END'
#!/bin/sh
# Made by hacluster for the scripts of packages that it installs.
PATH=${PATH#*/postpone:}
case $* in
daemon-reload | '--system daemon-reload') mkdir -p "$HAC_RUNTIME" && touch "$HAC_RUNTIME/reload" && exit ;;
esac
stale() {
    for word; do
        shift
        case $word in -* | start | show | LoadState | SourcePath) ;; *) set -- "$@" "$word" ;; esac
    done
    said=$(systemctl show -p NeedDaemonReload,LoadState -- "$@") || return 0
    case $said in *NeedDaemonReload=yes* | *LoadState=not-found*) ;; *) return 1 ;; esac
}
due() {
    [ -e "$HAC_RUNTIME/reload" ] || return 1
    case " $* " in
    *' is-enabled '* | *' is-active '* | *' preset '*) return 1 ;;
    *' start '* | *' show '*) stale "$@" ;;
    esac
}
if due "$@"; then systemctl daemon-reload && rm -f "$HAC_RUNTIME/reload"; fi
exec systemctl "$@"
END
    cat >"$HAC_STATE/postpone/py3compile" <<'END'
#!/bin/sh
# Made by hacluster for the scripts of packages that it installs.
PATH=${PATH#*/postpone:}
command -v py3compile >/dev/null || exit 0
if [ $# = 2 ] && [ "$1" = -p ]; then exec touch "${0%/*}/compile"; fi
exec py3compile "$@"
END
    chmod 0755 "$HAC_STATE/postpone/systemctl" "$HAC_STATE/postpone/py3compile"
    # Scripts ask whether there is such a program.
    command -v systemctl >/dev/null || rm "$HAC_STATE/postpone/systemctl"
    export HAC_RUNTIME
}

# hac_compile: where that was noted, also by a run that was cut. Debian's own hook for a new
# Python compiles that folder the same way. A module works without, and starts slower.
hac_compile() {
    [ -e "$HAC_STATE/postpone/compile" ] || return 0
    py3compile /usr/lib/python3/dist-packages || echo "some Python modules could not be byte-compiled; continuing"
    rm -f "$HAC_STATE/postpone/compile"
}
