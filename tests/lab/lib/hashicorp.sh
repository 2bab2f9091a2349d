# Provides conda-forge's builds of Consul and Nomad in place of the vendor's release archives.
# shellcheck shell=bash

# These are the newest versions that conda-forge has under an open-source license.
HASHICORP_RELEASES=(consul=1.7.3 nomad=1.6.3)

# ensure_hashicorp_archive NAME VERSION: prints the path of a zip archive with the program.
ensure_hashicorp_archive() {
    local path=$IMAGES/$1-$2.zip work=$IMAGES/hashicorp-building one
    exec {one}>"$IMAGES/hashicorp.lock"
    flock "$one"
    if [[ ! -e $path ]]; then
        command -v micromamba >/dev/null || die "cannot download $1 $2: micromamba is not in PATH"
        rm -rf --one-file-system "$work"
        micromamba create --yes --quiet --prefix "$work" --override-channels --channel conda-forge \
            "$1=$2" </dev/null >&2 || die "cannot download $1 $2: micromamba failed"
        python3 -m zipfile --create "$work/archive.zip" "$work/bin/$1"
        mv "$work/archive.zip" "$path"
        rm -rf --one-file-system "$work"
    fi
    exec {one}>&-
    say "$path"
}

# supply_hashicorp DIRECTORY: sets the versions in the directory's cluster.toml, pins the archives in
# cluster.lock, and copies them to the bundle.
supply_hashicorp() {
    local release name version archive digest arch url
    mkdir -p "$1/bundle"
    [[ -e $1/cluster.lock ]] || say "version = 1" >"$1/cluster.lock"
    for release in "${HASHICORP_RELEASES[@]}"; do
        name=${release%=*} version=${release#*=}
        archive=$(ensure_hashicorp_archive "$name" "$version")
        digest=$(sha256sum <"$archive" | cut -d' ' -f1)
        cp "$archive" "$1/bundle/$digest"
        grep -qxF "version = \"v$version\"" "$1/cluster.toml" ||
            sed -i "/^\[$name\]/a version = \"v$version\"" "$1/cluster.toml"
        for arch in amd64 arm64; do
            url=https://releases.hashicorp.com/$name/$version/${name}_${version}_linux_$arch.zip
            grep -qF "$url" "$1/cluster.lock" ||
                printf '[file."%s"]\nsha256 = "%s"\n' "$url" "$digest" >>"$1/cluster.lock"
        done
    done
    add_packages unzip
    add_packages docker.io docker-cli docker-compose
}
