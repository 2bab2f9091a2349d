# shellcheck shell=sh
# Manages the images of K3s, and the archives in the directory that K3s imports from.

# hac_images NAME FILE...: installs the archives uploaded from the bundle, and deletes the archives
# of NAME that are not listed.
hac_images() (
    mkdir -p /var/lib/rancher/k3s/agent/images && cd /var/lib/rancher/k3s/agent/images || exit 1
    hac_for=$1 && shift
    for hac_old in "$hac_for".images.*; do
        case " $* " in *" ${hac_old#"$hac_for".images.} "*) ;; *) rm -f -- "$hac_old" ;; esac
    done
    for hac_file; do
        [ ! -f "$HAC_STATE/downloads/$hac_file" ] || {
            # A move across file systems is slow, so hide the partial file from K3s.
            mv -f -- "$HAC_STATE/downloads/$hac_file" ".$hac_file" &&
                mv -f -- ".$hac_file" "$hac_for.images.$hac_file"
        } || exit 1
    done
)

# hac_keep_images NAME IMAGE...: stores and pins the images. Those that NAME listed until now stay for a rollback.
# Older ones are unpinned, and deleted unless a container uses them.
hac_keep_images() (
    cd /var/lib/rancher/k3s/agent/images || exit 1
    hac_for=$1 && shift
    hac_ctr() { k3s ctr -n k8s.io "$@"; }
    hac_has() { hac_ctr images ls -q | grep -qxF -e "$1"; }
    for hac_image; do
        for hac_archive in "$hac_for".images.*; do
            [ ! -f "$hac_archive" ] || hac_has "$hac_image" || hac_ctr images import "$hac_archive" || exit 1
        done
        # An image that was imported under its tag has no name with its digest yet.
        hac_same=$(hac_ctr images ls -q "target.digest==\"${hac_image#*@}\"" | sed 1q)
        if ! hac_has "$hac_image"; then
            if [ -n "$hac_same" ]; then hac_ctr images tag "$hac_same" "$hac_image"; else k3s crictl pull "$hac_image"; fi || exit 1
        fi
        # K3s unpins the images with its own label when it starts.
        hac_ctr images label "$hac_image" io.cri-containerd.pinned=pinned io.cattle.k3s.pinned= >/dev/null || exit 1
    done
    rm -f "$hac_for.txt"
    if [ ! -f "$hac_for.list" ] || [ "$(printf '%s\n' "$@")" = "$(cat "$hac_for.list")" ]; then exit 0; fi
    hac_older=$(cat "$hac_for.previous" 2>/dev/null || :)
    mv "$hac_for.list" "$hac_for.previous"
    [ $# -gt 0 ] || { hac_older="$hac_older $(cat "$hac_for.previous")" && rm "$hac_for.previous"; }
    for hac_image in $hac_older; do
        if printf '%s\n' "$@" | cat - ./*.list ./*.previous 2>/dev/null | grep -qxF -e "$hac_image"; then continue; fi
        hac_ctr images label "$hac_image" io.cri-containerd.pinned= >/dev/null 2>&1 || continue
        # The runtime deletes an image with all its names, so no other name may be pinned.
        if [ -z "$(hac_ctr containers ls -q "image==\"$hac_image\"")" ] &&
            ! k3s crictl inspecti "$hac_image" | grep -q '"pinned": true'; then
            k3s crictl rmi "$hac_image" || :
        fi
    done
)
