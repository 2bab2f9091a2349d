# shellcheck shell=sh
# Replaces the backups of the temporary cluster with the copy of the real ones.
# usage: replace_repository.sh COPY REPOSITORY STANZA
set -eu
chown -R postgres: "$1"
# Stopping the first backup would leave its unit failed.
while systemctl list-units --state=activating 'pgbackrest-backup@*' | grep -q pgbackrest; do sleep 1; done
for part in archive backup; do
    test ! -e "$2/$part/$3" || mv "$2/$part/$3" "$1/$part/.replaced"
    install -d -o postgres -g postgres "$2/$part"
    mv -T "$1/$part/$3" "$2/$part/$3"
done
