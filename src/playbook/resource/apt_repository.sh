# shellcheck shell=sh
# Adds a vendor's apt repository. The key and the repository's signature are verified first, because an
# untrusted source would make every later `apt-get update` on the node fail.

# hac_repository HOST KEY_URL FINGERPRINTS KEYRING SOURCES_PATH SOURCES PREFERENCES_PATH PREFERENCES
hac_repository() {
    hac_sole_source "$1" && hac_require curl gpg ca-certificates || return 1
    # apt reads the keyring as its own user.
    hac_work=$(mktemp -d) && chmod 0755 "$hac_work" || return 1
    hac_added=0
    hac_export_key "$2" "$3" && hac_check_key "$2" "$3" && hac_try_source "$6" &&
        mkdir -p "${4%/*}" && hac_put "$4" 0644 root root <"$hac_work/key.gpg" &&
        hac_record "$4" "$hac_expiry $3" &&
        printf %s "$8" | hac_put "$7" 0644 root root &&
        printf %s "$6" | hac_put "$5" 0644 root root || hac_added=1
    rm -rf "$hac_work"
    return "$hac_added"
}

# hac_sole_source HOST: fails if a source that hacluster does not manage uses HOST. The origin pin applies
# to a whole host, so it would block the packages of that source.
hac_sole_source() {
    # shellcheck disable=SC2016 # apt expands the fields
    hac_other=$(apt-get indextargets --no-release-info --format '$(REPO_URI) $(SOURCESENTRY)' |
        awk -v host="$1" '{ split($1, part, "/"); sub(/.*@/, "", part[3]); sub(/:.*/, "", part[3]) }
            part[3] == host && $2 !~ /\/hacluster-[^\/]*$/ { print $2; exit }')
    [ -n "$hac_other" ] || return 0
    echo "cannot add the repository: $hac_other also uses the host $1; remove that source, or use a host name that serves only this repository" >&2
    return 1
}

hac_gpg() {
    gpg --homedir "$hac_work/gnupg" --batch --quiet --no-autostart "$@"
}

# hac_export_key URL FINGERPRINTS: downloads the vendor's keys, and writes the pinned ones to key.gpg.
hac_export_key() {
    curl -qfsSL ${hac_proxy:+--proxy "$hac_proxy"} --retry 3 --connect-timeout 10 --max-time 120 --max-filesize 1048576 \
        -o "$hac_work/served" -- "$1" || {
        echo "cannot download the repository key $1 on this node" >&2
        return 1
    }
    mkdir -m 0700 "$hac_work/gnupg" || return 1
    # The exit status is ignored, because one unusable key among several fails the whole import.
    hac_gpg --import "$hac_work/served" 2>/dev/null || :
    # shellcheck disable=SC2086 # each fingerprint is an argument
    hac_gpg --export $2 >"$hac_work/key.gpg" 2>/dev/null || :
}

# hac_primary_keys FILE: prints the fingerprints of the primary keys in FILE.
hac_primary_keys() {
    hac_gpg --show-keys --with-colons "$1" 2>/dev/null | awk -F: '$1 == "fpr" && last == "pub" { print $10 } { last = $1 }'
}

# hac_check_key URL FINGERPRINTS: fails unless key.gpg holds only pinned primary keys, of which one can
# sign. gpg also exports a foreign key that has a pinned key as a subkey. Sets hac_expiry to the time at
# which the first signing key expires.
hac_check_key() {
    hac_found=$(hac_primary_keys "$hac_work/key.gpg")
    for hac_one in ${hac_found:-none}; do
        case " $2 " in *" $hac_one "*) continue ;; esac
        hac_found=$(hac_primary_keys "$hac_work/served" | xargs)
        echo "the repository key $1 does not have the pinned fingerprint $2 (found: ${hac_found:-no key}); if the vendor has announced a new key, pin its fingerprint" >&2
        return 1
    done
    hac_expiry=$(hac_gpg --show-keys --with-colons "$hac_work/key.gpg" | awk -F: '
        $1 ~ /^[ps]ub$/ && $2 !~ /[eri]/ && $12 ~ /s/ { usable = 1; if ($7 && (!first || $7 < first)) first = $7 }
        END { if (usable) print first ? first : "never" }')
    [ -z "$hac_expiry" ] || return 0
    echo "the repository key $1 has expired or is revoked; check whether the vendor has announced a new key" >&2
    return 1
}

# hac_try_source SOURCES: makes apt download and verify the repository's index in a temporary directory.
hac_try_source() {
    mkdir -p "$hac_work/lists/partial" "$hac_work/sources" || return 1
    chmod -R a+rX "$hac_work/lists" "$hac_work/key.gpg" || return 1
    printf %s "$1" | sed "s|^Signed-By: .*|Signed-By: $hac_work/key.gpg|" >"$hac_work/sources/new.sources"
    hac_apt -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$hac_work/sources" \
        -o "Dir::State::Lists=$hac_work/lists" -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= \
        -o APT::Update::Error-Mode=any update && return 0
    echo "the repository was not added: apt cannot read it, or it is not signed with the pinned key" >&2
    return 1
}
