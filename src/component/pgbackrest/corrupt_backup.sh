# shellcheck shell=sh
set -e
cd /
newest=
for one in "$1"/*F; do test ! -d "$one" || newest=$one; done
test -n "$newest" || { echo "there is no backup yet: run \`hacluster backup now\`" >&2; exit 1; }
file=$(find "$newest" -type f ! -name 'backup.manifest*' -size +8k | head -n 1)
other=$(mktemp)
trap 'rm -f "$other"' EXIT
cat "$file" >"$other"
chown --reference="$file" "$other"
printf spoiled | dd of="$other" bs=1 seek=5000 conv=notrunc 2>/dev/null
basename "$newest"
# The exit status is ignored, because verification fails when it finds the corruption.
FILE=$file OTHER=$other NAME=$2 DRILL=1 unshare --mount sh -c "
    mount --bind \"\$OTHER\" \"\$FILE\"
    exec runuser -u postgres -- /etc/pgbackrest/backup verify \"\$NAME\"" || :
