# shellcheck shell=sh
# Manages the image archives in the directory that K3s imports from.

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
