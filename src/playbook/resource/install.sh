# shellcheck shell=sh
# Installs packages in one apt transaction, with wrappers for tools that maintainer scripts call.

# hac_install PACKAGE[=VERSION]...: installs the packages and keeps modified configuration files.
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

# hac_require PACKAGE...: installs the tools that a step needs, unless they are installed.
hac_require() {
    ! hac_apt_there "$@" >/dev/null || return 0
    export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=l
    hac_apt_ready && hac_apt_lists "$@" && hac_install "$@"
}

# hac_hold UNIT...: prevents maintainer scripts from stopping or restarting these units, which
# hacluster restarts later. The wrappers are in a directory that is in no other PATH, so they are
# harmless if a killed run leaves them behind. That directory is not under /run, which may be
# mounted noexec.
hac_hold() {
    HAC_HELD=$*
    mkdir -p "$HAC_STATE/hold"
    for hac_tool in deb-systemd-invoke invoke-rc.d; do
        cat >"$HAC_STATE/hold/$hac_tool" <<'END'
#!/bin/sh
# Created by hacluster to keep maintainer scripts from restarting cluster services.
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
    echo "$tool:$held keeps running; hacluster restarts it later"
    # The remaining arguments are the action and any other units of the package.
    if [ "$tool" = invoke-rc.d ] || [ $# -lt 2 ]; then exit 0; fi
fi
exec "$tool" "$@"
END
        chmod 0755 "$HAC_STATE/hold/$hac_tool"
    done
    PATH=$HAC_STATE/hold:$PATH
    export HAC_HELD PATH
}

# hac_postpone: defers two tasks that maintainer scripts repeat. The database packages request
# daemon-reload 11 times and Python byte-compilation 18 times; hac_settle and hac_compile run each
# once. A new unit can start before then because systemd loads it on demand. Any other systemctl
# call that needs the reload triggers it at once.
hac_postpone() {
    mkdir -p "$HAC_STATE/postpone"
    cat >"$HAC_STATE/postpone/systemctl" <<'END'
#!/bin/sh
# Created by hacluster to defer work that maintainer scripts repeat.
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
# Created by hacluster to defer work that maintainer scripts repeat.
PATH=${PATH#*/postpone:}
command -v py3compile >/dev/null || exit 0
if [ $# = 2 ] && [ "$1" = -p ]; then exec touch "${0%/*}/compile"; fi
exec py3compile "$@"
END
    chmod 0755 "$HAC_STATE/postpone/systemctl" "$HAC_STATE/postpone/py3compile"
    # Maintainer scripts test whether systemctl exists, so the wrapper must not fake it.
    command -v systemctl >/dev/null || rm "$HAC_STATE/postpone/systemctl"
    export HAC_RUNTIME
}

# hac_compile: byte-compiles Python modules if this run or an interrupted one deferred that.
# Debian's hook for a new Python version compiles the directory in the same way. Uncompiled modules
# work, but load more slowly.
hac_compile() {
    [ -e "$HAC_STATE/postpone/compile" ] || return 0
    py3compile /usr/lib/python3/dist-packages || echo "some Python modules could not be byte-compiled; continuing"
    rm -f "$HAC_STATE/postpone/compile"
}
