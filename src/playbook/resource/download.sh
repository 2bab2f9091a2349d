# shellcheck shell=sh
# shellcheck disable=SC2154 # hac_enter and hac_desk of enter.sh set hac_name and hac_new
# Downloads a pinned file, verifies its checksum and installs it atomically.

# hac_download PATH MODE OWNER GROUP SHA256 BYTES URL [MEMBER [SHA256]]: installs the download at
# PATH. If MEMBER is given, only that file is extracted from the archive. It is verified too if its
# checksum is given; otherwise its checksum is recorded.
hac_download() (
    hac_enter "$1" || exit 1
    { hac_desk && hac_fetch "$@" && hac_status=0; } || hac_status=1
    hac_tidy && exit "$hac_status"
)

hac_fetch() {
    hac_brought=$HAC_STATE/downloads/$5
    if [ -f "$hac_brought" ]; then
        cp -- "$hac_brought" "$hac_new" && rm -f -- "$hac_brought" || return 1
    else
        curl -qfsSL ${hac_proxy:+--proxy "$hac_proxy"} --retry 3 --connect-timeout 10 --max-filesize "$6" -o "$hac_new" -- "$7" || {
            echo "cannot download $7 on this node; $1 is unchanged; if the node has no internet access, use \`hacluster bundle\`" >&2
            return 1
        }
    fi
    hac_pinned "$1" "$7" "$5" || return 1
    if [ -n "${8:-}" ]; then
        hac_unpack "$8" || {
            echo "cannot extract $8 from $7; $1 is unchanged" >&2
            return 1
        }
        [ -z "${9:-}" ] || hac_pinned "$1" "$8 in $7" "$9" || return 1
        hac_sum=$(sha256sum <"$hac_new") || return 1
    fi
    # Use an mtime in whole seconds, because programs may track files by it, as K3s does for images.
    chown -- "$3:$4" "$hac_new" && chmod "$2" "$hac_new" && touch -d "@$(date +%s)" "$hac_new" &&
        sync "$hac_new" || return 1
    hac_keep "$1" && mv -fT "$hac_new" "$hac_name" && hac_sums "$1" "${hac_sum%% *}" || return 1
    [ -z "${8:-}" ] || [ -n "${9:-}" ] || hac_record "$1" "$5 $8"
}

# hac_record PATH [SOURCE]: records that the current content of PATH was derived from SOURCE, or removes
# the record. src/playbook/resource/provenance.rs reads it.
hac_record() {
    hac_entry=$HAC_STATE/provenance/$(printf %s "$1" | sha256sum | cut -c1-64)
    if [ -z "${2:-}" ]; then
        rm -f "$hac_entry"
    else
        mkdir -p "${hac_entry%/*}" && printf '%s %s\n' "$(sha256sum <"$1" | cut -c1-64)" "$2" >"$hac_entry" && sync "$hac_entry"
    fi
}

# hac_install_deb PATH PACKAGE: installs a downloaded package with its dependencies.
hac_install_deb() {
    [ "$(dpkg-deb --field "$1" Package)" = "$2" ] || {
        echo "$1 does not contain the package $2" >&2
        return 1
    }
    export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=l
    hac_apt_ready && hac_apt_lists "$1" && hac_install "$1" && hac_record "$1" "$(dpkg-deb --field "$1" Version)"
}

# hac_remove_deb PACKAGE: removes a package if it is installed. Otherwise apt may not know its name.
hac_remove_deb() {
    ! hac_apt_there "$1" >/dev/null || hac_remove "$1"
}

# hac_sums PATH SHA256: records the checksum so that probes need not read the file again.
# src/facts/host.pl trusts the record while the inode, size and times are unchanged.
hac_sums() {
    mkdir -p "$HAC_STATE" && {
        while read -r hac_stamp hac_sum hac_path; do
            [ "$hac_path" = "$1" ] || printf '%s %s %s\n' "$hac_stamp" "$hac_sum" "$hac_path"
        done <"$HAC_STATE/sums"
        printf '%s %s %s\n' "$(stat -c %d:%i:%s:%.9Y:%.9Z -- "$1")" "$2" "$1"
    } 2>/dev/null >"$HAC_STATE/sums.new"
    mv -f "$HAC_STATE/sums.new" "$HAC_STATE/sums"
}

# hac_unpack MEMBER: replaces the downloaded archive with one of its members.
hac_unpack() {
    hac_archive=$HAC_STATE/downloads/archive
    mkdir -p "$HAC_STATE/downloads" && mv -fT "$hac_new" "$hac_archive" || return 1
    hac_unpacked=0
    # The subshell keeps apt's functions from changing hac_name.
    case $(od -An -N4 -tx1 "$hac_archive" | tr -d ' ') in
    504b0304) { command -v unzip >/dev/null || (hac_require unzip); } && unzip -p "$hac_archive" "$1" >"$hac_new" ;;
    213c6172) dpkg-deb --fsys-tarfile "$hac_archive" | tar -xO -- "./${1#./}" >"$hac_new" ;;
    *) tar -xOf "$hac_archive" -- "$1" >"$hac_new" ;;
    esac || hac_unpacked=1
    rm -f -- "$hac_archive"
    # tar extracts a symbolic link as an empty file.
    [ "$hac_unpacked" = 0 ] && [ -s "$hac_new" ]
}

# hac_pinned PATH SOURCE SHA256: verifies the checksum of the new content.
hac_pinned() {
    hac_sum=$(sha256sum <"$hac_new") || return 1
    [ "${hac_sum%% *}" = "$3" ] || {
        echo "checksum mismatch for $2: expected SHA-256 $3, got ${hac_sum%% *}; $1 is unchanged" >&2
        return 1
    }
}
