# shellcheck shell=sh

# Each child dataset lists in its file `paths` the directories of the node that it must store. The
# file `mounts` has a line "DATASET PATH" for each directory that has been moved there.

# stored_at DATASET PATH: prints the directory in which DATASET stores the node's PATH.
stored_at() { echo "$1/$(echo "${2#/}" | tr / -)"; }

# move_directory DATASET PATH: the original is deleted only after a complete copy is on disk.
move_directory() {
    target=$(stored_at "$1" "$2")
    mkdir -p "machine$2"
    if [ ! -d "$target" ]; then
        rm -rf "$target.partial"
        if ! cp -a "machine$2" "$target.partial"; then
            rm -rf "$target.partial"
            echo "cannot copy $2 to the dataset $1; the directory stays where it is, without snapshots" >&2
            return 0
        fi
        sync -f "$1"
        mv "$target.partial" "$target"
        sync -f "$1"
        find "machine$2" -mindepth 1 -delete
    fi
    echo "$1 $2" >>mounts
}

# Runs while the node is stopped, so no service has the files open.
move_to_datasets() {
    for dataset in postgres backups; do
        [ -e "$dataset/paths" ] || continue
        while read -r path; do
            grep -qsxF "$dataset $path" mounts || move_directory "$dataset" "$path"
        done <"$dataset/paths"
    done
}

mount_datasets() {
    [ -e mounts ] || return 0
    # A parent directory must be mounted before its children.
    LC_ALL=C sort -k 2 mounts | while read -r dataset path; do
        source=$(stored_at "$dataset" "$path")
        if [ ! -d "$source" ]; then
            echo "cannot start: $PWD/$source is missing; mount or unlock the dataset $dataset" >&2
            exit 1
        fi
        mkdir -p "machine$path"
        mount --bind "$source" "machine$path"
    done
}
