# shellcheck shell=sh
# DIRECTORY...: prints each directory's file system type.
for directory; do
    ancestor=$directory
    while [ ! -d "$ancestor" ]; do ancestor=$(dirname "$ancestor"); done
    stat -f -c %T -- "$ancestor" || echo unknown
done
