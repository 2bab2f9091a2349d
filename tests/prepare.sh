# Functions that check and install the prerequisites of tests/demo, tests/all and other scripts.
# This file is sourced. The lab installs its own dependencies.
# shellcheck shell=bash

RUST_WANTED=1.100
say() { printf '%s\n' "$*"; }
stop() { printf '%s: %s\n' "${0##*/}" "$*" >&2; exit 1; }

# Converts major.minor.patch to a single number that can be compared.
version_number() {
    local IFS=. parts
    read -ra parts <<<"${1%%[-+ ]*}"
    say $((${parts[0]:-0} * 1000000 + ${parts[1]:-0} * 1000 + ${parts[2]:-0}))
}

need_machine() {
    local id='' like=''
    # shellcheck source=/dev/null
    [[ ! -r /etc/os-release ]] || { id=$(. /etc/os-release && say "${ID:-}") like=$(. /etc/os-release && say "${ID_LIKE:-}"); }
    if [[ " $id $like " != *" debian "* ]] || ! command -v apt-get >/dev/null; then
        stop "needs Debian 12 or 13 or Ubuntu 24.04 (apt-get); this is '${id:-unknown}'"
    fi
    ((EUID == 0)) || stop "needs root for the lab's containers and network: run 'sudo -i', then this again"
}

# need_rust COMPONENT...: requires a recent Rust and the given rustup components, which rustup's
# minimal profile omits.
need_rust() {
    local found component missing=()
    [[ -z ${CARGO_HOME:-} && -d $HOME/.cargo/bin ]] && PATH=$HOME/.cargo/bin:$PATH
    command -v cargo >/dev/null || stop "needs Rust $RUST_WANTED or newer: install rustup (https://rustup.rs), then 'rustup toolchain install $RUST_WANTED'"
    found=$(rustc --version | cut -d' ' -f2)
    (($(version_number "$found") >= $(version_number $RUST_WANTED))) ||
        stop "needs Rust $RUST_WANTED or newer, found $found: run 'rustup update stable'"
    for component; do
        cargo "${component#rust}" --version >/dev/null 2>&1 || missing+=("$component")
    done
    ((${#missing[@]} == 0)) || stop "needs ${missing[*]} beside Rust: run 'rustup component add ${missing[*]}'"
}

# install_packages PACKAGE...: installs the packages that are missing.
install_packages() {
    local package missing=()
    for package; do
        [[ $(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null) == installed ]] || missing+=("$package")
    done
    ((${#missing[@]})) || return 0
    say "installing: ${missing[*]}"
    DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300 update </dev/null
    DEBIAN_FRONTEND=noninteractive apt-get -qq -y -o DPkg::Lock::Timeout=300 \
        --no-install-recommends install "${missing[@]}" </dev/null >/dev/null
}

# shellcheck disable=SC2034 # used by the scripts that source this file
# A C compiler and a linker are required because ring, the cryptography library for TLS and SSH,
# contains C code.
BUILD_PACKAGES=(gcc libc6-dev)

# Programs that the tests call. The lab installs its own dependencies.
# shellcheck disable=SC2034
TEST_PACKAGES=(curl shellcheck openssh-server openssh-client util-linux iproute2 procps git age jq python3-venv ruby systemd strace sudo haproxy spin restic python3-psutil python3-psycopg2 python3-pytest python3-yaml debian-archive-keyring)

# tool NAME VERSION: builds a program from crates.io into a cache directory once, and adds it to
# PATH. The build is not optimised, because each tool runs for a second but compiles for minutes.
tool() {
    local root=${HACLUSTER_TOOLS:-$HOME/.cache/hacluster-tools}/$1-$2
    if [[ ! -x $root/bin/$1 ]]; then
        say "building $1 $2 into $root"
        env -u CARGO_TARGET_DIR CARGO_PROFILE_DEV_DEBUG=false CARGO_INCREMENTAL=0 \
            cargo install --quiet --locked --debug --root "$root" --version "=$2" "$1"
    fi
    PATH=$root/bin:$PATH
}

# prebuilt_tool NAME VERSION SHA256: installs a program from conda-forge once, and adds only that program to PATH.
prebuilt_tool() {
    local root=${HACLUSTER_TOOLS:-$HOME/.cache/hacluster-tools}/$1-$2
    tests/program "$root/environment" "$@" || return
    ln -sf "$root/environment/bin/$1" "$root/"
    PATH=$root:$PATH
}

# Puts promtool into PATH. The package is only unpacked, because on Debian 12 it would start a Prometheus server.
unpack_promtool() {
    local root=${HACLUSTER_TOOLS:-$HOME/.cache/hacluster-tools}/promtool
    if [[ ! -x $root/usr/bin/promtool ]]; then
        mkdir -p "$root"
        apt-get -qq -o DPkg::Lock::Timeout=300 update </dev/null
        (
            cd "$root" || exit
            apt-get -qq download promtool 2>/dev/null || apt-get -qq download prometheus
            dpkg-deb -x ./*.deb . && rm ./*.deb
        )
    fi
    PATH=$root/usr/bin:$PATH
}

# Puts amtool, haproxy and docker into PATH. The packages are only unpacked, because they would start servers.
unpack_consumers() {
    local root=${HACLUSTER_TOOLS:-$HOME/.cache/hacluster-tools}/consumers packages
    if [[ ! -x $root/usr/sbin/haproxy ]]; then
        mkdir -p "$root"
        apt-get -qq -o DPkg::Lock::Timeout=300 update </dev/null
        mapfile -t packages < <(apt-cache depends haproxy | awk '/Depends: lib(lua|opentracing|jemalloc)/ { print $2 }')
        (
            cd "$root" || exit
            apt-get -qq download docker-cli 2>/dev/null || apt-get -qq download docker.io
            apt-get -qq download prometheus-alertmanager haproxy libopentracing1 "${packages[@]}"
            for package in ./*.deb; do dpkg-deb -x "$package" . && rm "$package"; done
        )
    fi
    PATH=$PATH:$root/usr/bin:$root/usr/sbin
    export LD_LIBRARY_PATH=$root/usr/lib/$HOSTTYPE-linux-gnu
}

# use_system_python DIRECTORY: makes the tests run the nodes' scripts with Debian's Python, as the nodes do. The shim of a
# version manager would also make each of their many starts several times slower.
use_system_python() {
    # A cached virtual environment would remember the temporary path of a symbolic link.
    printf '#!/bin/sh\nexec /usr/bin/python3 "$@"\n' >"$1/python3"
    chmod +x "$1/python3"
    PATH=$1:$PATH
}

# Makes the next debug build embed the playbooks and templates that were added since the last one. Cargo notices only
# changes to the files that are already embedded.
embed_new_files() {
    local binary=${CARGO_TARGET_DIR:-target}/debug/hacluster
    [[ ! -e $binary || -z $(find node playbooks templates -type d -newer "$binary") ]] || touch src/main.rs
}
