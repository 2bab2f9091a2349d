# shellcheck shell=sh
# Runs apt and dpkg, waits for their locks, and reports progress and the cause of a failure.

# The lock files of apt and dpkg, which are never modified here. Tests override the list.
HAC_APT_LOCKS=${HAC_APT_LOCKS:-/var/lib/dpkg/lock-frontend /var/lib/dpkg/lock /var/lib/apt/lists/lock /var/cache/apt/archives/lock}
# The number of seconds to wait for the locks. The lab uses a shorter timeout.
HAC_APT_SECONDS=${HAC_APT_SECONDS:-300}

# hac_apt_holder: prints the process that holds one of the locks, such as `unattended-upgr (pid
# 812)`, or fails if there is none. It reads /proc/locks because a lock file exists even when it is
# not locked.
hac_apt_holder() {
    while read -r _ hac_kind _ _ hac_pid _; do
        # Skip waiting processes, whose second field is `->`.
        [ "$hac_kind" = POSIX ] || continue
        for hac_open in "/proc/$hac_pid/fd/"*; do
            for hac_file in $HAC_APT_LOCKS; do
                # Compare inodes, because a container has files with the same paths. Every sh on
                # Debian supports -ef.
                # shellcheck disable=SC3013
                [ "$hac_open" -ef "$hac_file" ] || continue
                read -r hac_name <"/proc/$hac_pid/comm" || hac_name=unknown
                printf '%s (pid %s)\n' "$hac_name" "$hac_pid"
                return 0
            done
        done
    done </proc/locks
    return 1
}

# hac_apt_turn: waits until the apt and dpkg locks are free. Prints a `waits` line with the holder
# at once and then every 5 s, and a `free` line with the total wait at the end.
hac_apt_turn() {
    hac_waited=0
    while hac_holder=$(hac_apt_holder); do
        if [ "$hac_waited" -ge "$HAC_APT_SECONDS" ]; then
            echo "timed out after $HAC_APT_SECONDS s waiting for the apt lock, held by $hac_holder; the process was left running: wait for it to finish or stop it, then apply again" >&2
            return 1
        fi
        if [ $((hac_waited % 5)) -eq 0 ]; then
            printf '%s waits apt held by %s for %s s\n' "${hac_nonce:-}" "$hac_holder" "$hac_waited"
        fi
        sleep 1
        hac_waited=$((hac_waited + 1))
    done
    [ "$hac_waited" -eq 0 ] || printf '%s free apt %s\n' "${hac_nonce:-}" "$hac_waited"
}

# hac_apt_ready: waits for the locks and completes any interrupted dpkg run. As during an install,
# modified configuration files are kept because dpkg cannot prompt.
hac_apt_ready() {
    hac_apt_turn || return 1
    [ -z "$(dpkg --audit)" ] || hac_apt --configure -a || echo "dpkg could not configure all pending packages; continuing, because they may be unrelated"
}

# hac_apt_there NAME[=VERSION]...: succeeds if all these packages are installed, even though apt
# reported an error.
hac_apt_there() {
    for hac_one; do
        hac_has=$(dpkg-query -W -f='${db:Status-Status}=${Version}' "${hac_one%%=*}" 2>/dev/null) || return 1
        case $hac_one in
        *=*) [ "$hac_has" = "installed=${hac_one#*=}" ] || return 1 ;;
        *) [ "${hac_has%%=*}" = installed ] || return 1 ;;
        esac
    done
    echo "apt reported an error, but the requested packages are installed: $*"
}

# hac_apt_lists PACKAGE...: updates the package lists. A failing source is reported with its file
# and line, and is fatal only if it is untrusted or the packages cannot be installed without it.
hac_apt_lists() {
    rm -f "$HAC_TMP/untrusted"
    if hac_apt -o APT::Update::Error-Mode=any update; then return 0; fi
    hac_why=$(cat "$HAC_TMP/cause") || return 1
    hac_place=$(hac_apt_place "$hac_why")
    # Never continue if a package source is untrusted, although apt could still install from its cached
    # lists.
    if [ ! -e "$HAC_TMP/untrusted" ] && apt-get -s -q --no-install-recommends install "$@" >/dev/null 2>&1; then
        echo "apt: a package source failed to update, but the required packages do not depend on it: $hac_place$hac_why"
        return 0
    fi
    printf '%s cause %s\n' "${hac_nonce:-}" "$hac_place$hac_why"
    return 1
}

# hac_apt_place ERROR: prints `FILE:LINE: ` for the apt source whose URL appears in ERROR.
hac_apt_place() {
    for hac_word in $1; do
        case $hac_word in *://*) break ;; esac
    done
    hac_word=${hac_word#\'}
    hac_word=${hac_word%%/dists/*}
    hac_sources=${HAC_APT_SOURCES:-/etc/apt}
    grep -rnF -- "${hac_word%/}" "$hac_sources/sources.list" "$hac_sources/sources.list.d" 2>/dev/null |
        sed -n '1s/^\([^:]*:[0-9]*:\).*/\1 /p'
}

# hac_apt_told: passes the output of apt-get through and turns its status lines into `does` progress
# lines. The total number of packages comes from apt's summary line. The first error is repeated at
# the end in a `cause` line.
hac_apt_told() {
    hac_of=0 hac_in=0 hac_up=0 hac_off=0 hac_got=packages hac_seen='' hac_cause='' hac_before='' hac_removing=''
    while IFS= read -r hac_line; do
        hac_package=${hac_line#*:}
        hac_package=${hac_package%%:*}
        case $hac_line in
        pmstatus:*:'Unpacking '*)
            hac_in=$((hac_in + 1))
            hac_does "unpacking $hac_package" $hac_in
            ;;
        pmstatus:*:'Configuring '*)
            hac_up=$((hac_up + 1))
            hac_does "setting up $hac_package" $hac_up
            ;;
        pmstatus:*:'Removing '*)
            # apt reports each removal twice.
            [ "$hac_package" != "$hac_removing" ] || continue
            hac_off=$((hac_off + 1)) hac_removing=$hac_package
            hac_does "removing $hac_package" $hac_off
            ;;
        dlstatus:*:'Retrieving file '*)
            hac_file=${hac_line#*Retrieving file }
            hac_file=${hac_file%% (*}
            # Report no progress while the package lists are downloaded, because the number of packages is
            # not known yet.
            if [ "$hac_of" -gt 0 ] && [ "$hac_file" != "$hac_seen" ]; then
                printf '%s does downloading %s, %s\n' "${hac_nonce:-}" "$hac_got" "$hac_file"
            fi
            hac_seen=$hac_file
            ;;
        pmstatus:* | dlstatus:*) ;;
        Get:[0-9]*)
            # shellcheck disable=SC2086
            set -- $hac_line
            # apt's download line has these fields: the URL, release, architecture (not in a flat
            # repository) and name.
            case ${3:-} in
            */) hac_got=${4:-packages} ;;
            *) hac_got=${5:-packages} ;;
            esac
            printf '%s\n' "$hac_line"
            ;;
        *' upgraded, '*' newly installed, '*' to remove '*)
            # shellcheck disable=SC2086
            set -- $hac_line
            hac_of=$(($1 + $3 + $6))
            printf '%s\n' "$hac_line"
            ;;
        *)
            printf '%s\n' "$hac_line"
            hac_apt_cause "$hac_line"
            ;;
        esac
    done
    [ -n "$hac_cause" ] || return 0
    printf '%s cause %s\n' "${hac_nonce:-}" "$hac_cause"
    [ -z "${HAC_TMP:-}" ] || printf '%s\n' "$hac_cause" >"$HAC_TMP/cause"
}

# hac_apt_cause LINE: records the first error in hac_cause. The line before a dpkg error is
# included, because it comes from the maintainer script and dpkg reports only the failure.
hac_apt_cause() {
    case $1 in
    'E: '*[Ss]ign* | 'E: '*expired* | 'E: '*'not valid'* | 'W: GPG error'*)
        [ -z "${HAC_TMP:-}" ] || : >"$HAC_TMP/untrusted"
        ;;
    esac
    case $hac_cause in
    '')
        case $1 in
        'dpkg: error processing '*)
            hac_cause=${1#dpkg: error processing }
            hac_cause="${hac_cause#package }"
            case $hac_before in
            '' | 'Setting up '* | 'Unpacking '* | 'Preparing '* | 'Selecting '* | '(Reading '*) ;;
            *) hac_cause="$hac_cause $hac_before" ;;
            esac
            ;;
        'dpkg: dependency problems '*) hac_cause=${1#dpkg: } ;;
        'E: '*) hac_cause=${1#E: } ;;
        esac
        ;;
    # An error that ends in a colon continues with its reason on the next line.
    *:) hac_cause="$hac_cause ${1# }" ;;
    esac
    hac_before=$1
}

# hac_does TEXT NUMBER: prints a progress line for package NUMBER out of the total in hac_of.
hac_does() {
    printf '%s does %s, %s of %s\n' "${hac_nonce:-}" "$1" "$2" "$hac_of"
}

# hac_apt ARG...: waits for the locks, runs apt-get and returns its exit status. If another process
# takes a lock in the meantime, apt itself waits for it.
hac_apt() {
    hac_apt_turn || return 1
    {
        hac_apt_ended=$({ hac_apt_run "$@" 4>&- | hac_apt_told >&4; } 3>&1)
    } 4>&1
    return "$hac_apt_ended"
}

# hac_apt_run ARG...: runs apt-get, or dpkg for `--configure`, and writes the exit status to
# descriptor 3. Status lines use their own descriptor because apt closes it for maintainer scripts,
# which can fail if standard output is closed (as adduser does on Debian 12).
hac_apt_run() {
    hac_ended=0
    if [ "$1" = --configure ]; then
        dpkg --force-confdef --force-confold "$@" 2>&1 3>&- || hac_ended=$?
        echo "$hac_ended" >&3
        return
    fi
    [ -z "${hac_proxy:-}" ] || set -- -o "Acquire::http::Proxy=$hac_proxy" -o "Acquire::https::Proxy=$hac_proxy" "$@"
    apt-get -o DPkg::Lock::Timeout="$HAC_APT_SECONDS" -o APT::Status-Fd=5 -q "$@" 2>&1 3>&- 5>&1 || hac_ended=$?
    echo "$hac_ended" >&3
}
