# Provides the upstream programs that the K3s stand-in runs: conda-forge's builds of Kubernetes and
# Traefik, and container images built from them, from busybox and from Go modules. They are cached like
# the hosts' image, under the hash of their recipe.
# shellcheck shell=bash

KUBERNETES_VERSION=1.34.3
TRAEFIK_VERSION=3.7.1
KUBERNETES_PROGRAMS=(kubectl kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy)

kubernetes_recipe() {
    say "$KUBERNETES_VERSION $TRAEFIK_VERSION ${KUBERNETES_PROGRAMS[*]}"
    declare -f fetch_kubernetes pack_image build_container_images build_addon_images
    local name
    for name in coredns crictl metallb metrics-server; do ensure_program $name; done
}

# fetch_kubernetes PREFIX: installs the conda-forge packages in PREFIX.
fetch_kubernetes() {
    command -v micromamba >/dev/null ||
        die "cannot download Kubernetes $KUBERNETES_VERSION for the K3s stand-in: micromamba is not in PATH; install micromamba and run the drill again"
    note "downloading Kubernetes $KUBERNETES_VERSION and Traefik $TRAEFIK_VERSION from conda-forge (220 MB) ..."
    micromamba create --yes --quiet --prefix "$1" --override-channels --channel conda-forge \
        kubernetes-{server,node,client}="$KUBERNETES_VERSION" traefik="$TRAEFIK_VERSION" </dev/null >&2 ||
        die "cannot download Kubernetes $KUBERNETES_VERSION: micromamba failed"
}

# pack_image ARCHIVE REFERENCE ROOT ENTRYPOINT...: writes an image with one layer, in the format of
# `docker save`. IMAGE_VOLUME names a VOLUME of the image.
pack_image() {
    local archive=$1 reference=$2 root=$3 parts=$1.parts digest
    shift 3
    mkdir "$parts"
    tar -C "$root" --owner=0 --group=0 -cf "$parts/layer.tar" .
    digest=$(sha256sum <"$parts/layer.tar")
    jq -n --arg layer "sha256:${digest%% *}" --arg arch "$(dpkg --print-architecture)" \
        '{os: "linux", architecture: $arch, rootfs: {type: "layers", diff_ids: [$layer]},
          config: {Env: ["PATH=/bin"], Entrypoint: $ARGS.positional, Volumes: (env.IMAGE_VOLUME | if . then {(.): {}} else null end)}}' \
        --args -- "$@" >"$parts/config.json"
    jq -n --arg tag "$reference" '[{Config: "config.json", RepoTags: [$tag], Layers: ["layer.tar"]}]' >"$parts/manifest.json"
    tar -C "$parts" -cf "$archive" manifest.json config.json layer.tar
    rm -r "$parts"
}

# build_container_images DIRECTORY PREFIX HOST_IMAGE: builds the images. The application serves its
# version and the name of its pod.
build_container_images() {
    local out=$1 prefix=$2 root=$2/busybox applet version loader
    dpkg-deb --extract "$3"/srv/repo/busybox-static_*.deb "$prefix/deb"
    install -D "$prefix/deb/usr/bin/busybox" "$root/bin/busybox"
    install -d -m 1777 "$root/tmp"
    for applet in sh sleep hostname httpd nslookup timeout wget; do ln -s busybox "$root/bin/$applet"; done
    pack_image "$out/nodes/pause.tar" lab.invalid/pause:1 "$root" sh -c 'trap exit TERM; sleep infinity & wait'
    pack_image "$out/nodes/busybox.tar" docker.io/library/busybox:1.36 "$root" sh
    for version in 1 2; do
        pack_image "$out/app-$version.tar" "lab.invalid/app:$version" "$root" sh -c \
            "echo $version \$HOSTNAME >/tmp/index.html; trap exit TERM; httpd -f -p \$PORT -h /tmp & wait"
    done
    # The vendor's image of Traefik is based on Alpine Linux, so it has busybox too.
    cp -a "$root" "$prefix/traefik"
    # Copy the dynamic loader into the image. Traefik needs no shared library, but cannot start without the
    # loader.
    loader=$(readelf --program-headers "$prefix/bin/traefik" | sed -n 's/.*interpreter: \(.*\)]/\1/p')
    install -D "$loader" "$prefix/traefik$loader"
    strip -o "$prefix/traefik/traefik" "$prefix/bin/traefik"
    pack_image "$out/traefik.tar" "docker.io/library/traefik:v$TRAEFIK_VERSION" "$prefix/traefik" /traefik
}

# build_addon_images DIRECTORY PREFIX: builds the images of CoreDNS, metrics-server and MetalLB, and copies their
# manifests. Each image has the name that its manifest uses.
build_addon_images() {
    local out=$1 work=$2/addons name
    install -D "$(ensure_program coredns)" "$work/coredns"
    for name in metallb metrics-server; do tar -C "$work" -xf "$(ensure_program $name)"; done
    for name in coredns metrics-server controller speaker; do install -D -t "$work/$name.root" "$work/$name"; done
    pack_image "$out/nodes/coredns.tar" lab.invalid/coredns:1 "$work/coredns.root" /coredns
    "$2/bin/kubectl" kustomize "$work/base" >"$out/nodes/metrics-server.yaml"
    pack_image "$out/nodes/metrics-server.tar" "$(sed -n 's/^ *image: //p' "$out/nodes/metrics-server.yaml")" \
        "$work/metrics-server.root" /metrics-server
    cp "$work/metallb-native.yaml" "$out"
    for name in controller speaker; do
        pack_image "$out/metallb-$name.tar" "$(grep -o "quay.io/metallb/$name:.*" "$out/metallb-native.yaml")" "$work/$name.root" "/$name"
    done
}

# Prints the cache directory, and fills it first if necessary. Its `nodes` directory holds the files
# that every node needs.
ensure_kubernetes() {
    local path image program one work=$IMAGES/kubernetes-building
    path=$IMAGES/kubernetes-$(kubernetes_recipe | sha256sum | cut -c1-16)
    image=$(SUITE=trixie ensure_image)
    exec {one}>"$IMAGES/kubernetes.lock"
    flock "$one"
    if [[ ! -d $path ]]; then
        rm -rf --one-file-system "$IMAGES"/kubernetes-*
        mkdir -p "$work/out/nodes"
        fetch_kubernetes "$work/prefix"
        for program in "${KUBERNETES_PROGRAMS[@]}"; do install "$work/prefix/bin/$program" "$work/out/nodes/"; done
        install "$(ensure_program crictl)" "$work/out/nodes/crictl"
        build_container_images "$work/out" "$work/prefix" "$image"
        build_addon_images "$work/out" "$work/prefix"
        mv "$work/out" "$path"
        rm -rf --one-file-system "$work"
    fi
    exec {one}>&-
    say "$path"
}

has_kubernetes() { [[ -d $(upper_of "$1")/opt/kubernetes ]]; }

# install_kubernetes HOST...: copies the programs to the hosts, and prints the cache directory.
install_kubernetes() {
    local path host
    path=$(ensure_kubernetes)
    for host; do
        has_kubernetes "$host" && continue
        mount_root "$host"
        cp -r "$path/nodes" "$(root_of "$host")/opt/kubernetes"
    done
    say "$path"
}

# Prints the path of conda-forge's build of Traefik, and downloads it first if necessary.
ensure_traefik() {
    local path=$IMAGES/traefik-$TRAEFIK_VERSION one
    exec {one}>"$IMAGES/traefik.lock"
    flock "$one"
    if [[ ! -e $path/traefik ]]; then
        command -v micromamba >/dev/null || die "cannot download Traefik $TRAEFIK_VERSION: micromamba is not in PATH"
        rm -rf --one-file-system "$path"
        micromamba create --yes --quiet --prefix "$path/prefix" --override-channels --channel conda-forge \
            traefik="$TRAEFIK_VERSION" </dev/null >&2 || die "cannot download Traefik $TRAEFIK_VERSION: micromamba failed"
        strip -o "$path/traefik.new" "$path/prefix/bin/traefik"
        rm -rf --one-file-system "$path/prefix"
        mv "$path/traefik.new" "$path/traefik"
    fi
    exec {one}>&-
    say "$path/traefik"
}
