#!/bin/sh
# Managed by hacluster. `copy NAME` adds new backups and WAL to a [[backup_copy]], and applies its retention.
set -eu
files=/etc/pgbackrest/copy-$1
work=$RUNTIME_DIRECTORY
# shellcheck source=/dev/null
. "$files.sh"

# rclone trusts this file in addition to the system's certificate directory.
transfer() { SSL_CERT_FILE=$files.crt rclone --config "$files.rclone" --skip-links --use-server-modtime "$@"; }

# Prints the labels of the complete backups in a directory. rclone exits with 3 if the directory is missing.
labels() {
    transfer lsf -R --max-depth 2 --files-only --include '/*/backup.manifest' "$1" >"$work/list" || test $? = 3
    cut -d / -f 1 "$work/list" | sort
}

# Prints a digest of the keys that encrypt a stanza's files. A stanza that is created again has new keys.
keys() {
    index=$(pgbackrest "$@" repo-get "archive/$stanza/archive.info")
    printf '%s\n' "$index" | grep '^cipher-pass=' | sha256sum
}

stanzas=$(/etc/pgbackrest/backup ours)
for stanza in $stanzas; do
    copied=$(labels "copy:backup/$stanza")
    if test -n "$copied"; then
        source_keys=$(keys)
        copy_keys=$(keys --config="$files.conf")
        if test "$source_keys" != "$copy_keys"; then
            echo "nothing was copied: the copy has backups of $stanza from an earlier repository, which would become unreadable. Restore from the copy, or set another prefix in [[backup_copy]]" >&2
            exit 1
        fi
    fi
    # The indexes are read first and written last, so that they never refer to a file that the copy lacks.
    # For the same reason, a backup's manifest follows its files and its WAL.
    transfer copy --max-depth 3 --include "/{archive,backup}/$stanza/*.info{,.copy}" source: "$work/$stanza"
    complete=$(labels "source:backup/$stanza")
    test -n "$complete" || continue
    transfer copy --ignore-existing --exclude '/*.info*' --exclude '*.tmp' "source:archive/$stanza" "copy:archive/$stanza"
    for label in $complete; do
        ! printf '%s\n' "$copied" | grep -qxF "$label" || continue
        backup=backup/$stanza/$label
        transfer copy --exclude '/backup.manifest*' "source:$backup" "copy:$backup"
        # Without the indexes, which hold the keys, the first backup could not be read.
        test -n "$copied" || transfer copy --ignore-times "$work/$stanza" copy:
        transfer copy --include '/backup.manifest*' "source:$backup" "copy:$backup"
    done
    transfer copy --ignore-times "$work/$stanza" copy:
    # Adds the backups that only the copy still has to its index, and deletes the expired ones.
    apply_retention --config="$files.conf" --stanza="$stanza"
done
