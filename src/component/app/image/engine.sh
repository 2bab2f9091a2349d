# shellcheck shell=sh
# Functions for the container engine $ENGINE, on a node or on the control machine, which may run macOS.

# hac_inspect IMAGE: prints the image's architecture and layers, or nothing if there is no such image.
hac_inspect() { "$ENGINE" image inspect --format '{{.Architecture}}{{range .RootFS.Layers}} {{.}}{{end}}' "$1" 2>/dev/null || :; }

# Prints the engine's architecture, and then the layers of each image. The containerd image store loads only complete
# archives, so none of its layers count.
hac_inventory() {
    "$ENGINE" version --format '{{.Server.Arch}}' || return
    case $("$ENGINE" info --format '{{.DriverStatus}}') in *io.containerd.snapshotter*) return ;; esac
    "$ENGINE" image ls --quiet | xargs -r "$ENGINE" image inspect --format '{{range .RootFS.Layers}}{{.}} {{end}}' 2>/dev/null || :
}

# hac_build CONTEXT OPTION...: builds from an archive, and deletes it. A failure prints the end of the output.
hac_build() {
    hac_context=$1 && shift
    hac_status=0
    hac_log=$("$ENGINE" build --force-rm "$@" - <"$hac_context" 2>&1) || hac_status=$?
    rm -f "$hac_context"
    [ $hac_status = 0 ] || printf '%s\n' "$hac_log" | tail -n 30 >&2
    return $hac_status
}

# Removes the build cache that no build has used for 30 days.
hac_expire_cache() { "$ENGINE" builder prune --force --filter until=720h >/dev/null 2>&1 || :; }

# hac_prune REPOSITORY IMAGE...: removes the repository's other images. The listed ones keep the build cache alive.
hac_prune() {
    hac_repository=$1 && shift
    for hac_image in $("$ENGINE" image ls --format '{{.Repository}}:{{.Tag}}' "$hac_repository"); do
        case " $* " in *" $hac_image "*) ;; *) "$ENGINE" image rm "$hac_image" >/dev/null 2>&1 || : ;; esac
    done
}

# hac_unpack IMAGE TAR_OPTION...: saves an image into a new directory, and prints that directory and the manifest.
hac_unpack() {
    hac_image=$1 && shift
    hac_directory=$(mktemp -d "${TMPDIR:-/var/tmp}/hacluster-image.XXXXXX") || return
    echo "$hac_directory"
    "$ENGINE" save "$hac_image" | tar -xf - -C "$hac_directory" "$@" && cat "$hac_directory/manifest.json" && return
    rm -rf "$hac_directory"
    return 1
}

# hac_pack DIRECTORY FILE...: prints a compressed archive of the files, and removes the directory.
hac_pack() (
    hac_directory=$1 && shift
    trap 'rm -rf "$hac_directory"' EXIT
    cd "$hac_directory" && COPYFILE_DISABLE=1 tar -chf hacluster.tar "$@" && gzip -1 <hacluster.tar
)
