# shellcheck shell=bash
# Runs in the lab's network, in a directory with the drill's cluster.toml.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=/dev/null
. "$here/../scenario_helpers.sh"
umask 022
export CURL_CA_BUNDLE=$PWD/site.crt GNUPGHOME=$PWD/gnupg

on_node() { lab sh node1 "$@"; }

# new_key NAME: creates a signing key that is 30 days old, and prints its fingerprint.
new_key() {
    gpg --batch --quiet --faked-system-time "$(date -d '-30 days' +%s)" --passphrase '' \
        --quick-generate-key "$1@example.org" ed25519 sign "$2" 2>/dev/null
    gpg --with-colons --list-keys "$1@example.org" 2>/dev/null | awk -F: '$1 == "fpr" { print $10 }'
}

# build_package NAME VERSION FILE: the package has one program, which prints the name and the version.
build_package() {
    rm -rf package && mkdir -p package/DEBIAN package/usr/bin
    printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: lab\nDescription: lab\n' "$1" "$2" >package/DEBIAN/control
    printf '#!/bin/sh\necho %s %s\n' "$1" "$2" >"package/usr/bin/$1"
    chmod 0755 "package/usr/bin/$1"
    dpkg-deb -Zgzip --root-owner-group --build package "$3" >/dev/null
}

publish_release() {
    mkdir -p "site/$1"
    build_package agent "$1" "site/$1/agent.deb"
    build_package release "$1" "site/$1/release.deb"
    tar -C package -czf "site/$1/release.tar.gz" usr
    (cd package && python3 -m zipfile -c "../site/$1/release.zip" usr)
    (cd "site/$1" && sha256sum release.* >SHA256SUMS)
}

# publish_repository KEY: the repository also offers a package that the distribution has, in a higher version.
publish_repository() (
    local index
    index=main/binary-$(dpkg --print-architecture)/Packages
    mkdir -p site/apt/pool "site/apt/dists/trixie/${index%/*}"
    build_package tool 1.0 site/apt/pool/tool.deb
    build_package rsync 99 site/apt/pool/rsync.deb
    cd site/apt || exit
    dpkg-scanpackages pool >"dists/trixie/$index" 2>/dev/null
    cd dists/trixie || exit
    printf 'Suite: trixie\nComponents: main\nArchitectures: %s\nDate: %s\nSHA256:\n %s %s %s\n' \
        "$(dpkg --print-architecture)" "$(date -Ru)" "$(sha256sum <"$index" | cut -c1-64)" "$(stat -c %s "$index")" "$index" |
        gpg --batch --yes --local-user "$1" --clearsign --output InRelease
)

declare_tool() {
    sed -i '/^\[tool\]/,$d' cluster.toml
    printf '[tool]\nversion = "%s"\nfingerprint = "%s"\n' "$1" "$2" >>cluster.toml
}

start_vendor() {
    mkdir -p site playbooks && mkdir -m 0700 gnupg
    cp "$here/tool.toml" playbooks/
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=vendor \
        -addext subjectAltName=IP:192.168.15.1 -keyout site.key -out site.crt 2>/dev/null
    on_node 'cat >/usr/local/share/ca-certificates/vendor.crt && update-ca-certificates' <site.crt
    vendor=$(new_key vendor 1y) stranger=$(new_key stranger never) expired=$(new_key expired 1d)
    gpg --armor --export >site/keys.asc
    publish_release 1.0
    python3 "$here/serve.py" >/dev/null 2>&1 &
    server=$!
    trap 'kill "$server"; gpgconf --kill gpg-agent; rm -rf site* package gnupg playbooks/tool.toml cluster.lock' EXIT
    eventually curl -fsS -o /dev/null https://192.168.15.1:8443/keys.asc
}

pin_releases() {
    declare_tool 1.0 "$vendor"
    prints 1 HAC-E099 hacluster validate
    prints 1 'hacluster pin' apply
    prints 1 'certificate' env -u CURL_CA_BUNDLE hacluster pin
    declare_tool 9.9 "$vendor"
    prints 1 404 hacluster pin
    test ! -e cluster.lock
    declare_tool 1.0 "$vendor"
    prints 0 'Added 4 checksums' hacluster pin
    prints 0 'pinned already' hacluster pin
}

refuse_untrusted_repositories() {
    publish_repository "$stranger"
    declare_tool 1.0 0123456789ABCDEF0123456789ABCDEF01234567
    prints 1 'does not have the pinned fingerprint' apply
    declare_tool 1.0 "$expired"
    prints 1 'has expired' apply
    # The stranger's key is in the vendor's key file, but is not pinned.
    declare_tool 1.0 "$vendor"
    prints 1 "Missing key $stranger" apply
    publish_repository "$vendor"
    on_node 'echo deb https://192.168.15.1:8443/debian trixie main >/etc/apt/sources.list.d/mirror.list'
    prints 1 'mirror.list:1 also uses the host' apply
    on_node 'rm /etc/apt/sources.list.d/mirror.list && ! find /etc/apt -name "hacluster-*" | grep .'
}

has_release() {
    prints 0 "tool 1.0 agent $1 release $1 release $1 release $1" on_node '{ tool; agent; from-zip; from-tar.gz; from-deb; } | xargs'
}

install_and_repair() {
    apply
    has_release 1.0
    is_converged
    prints 0 'Inst rsync (3.' on_node 'apt-get -s install rsync'
    gpg --export "$stranger" | on_node 'cat >>/etc/apt/keyrings/hacluster-tool.gpg'
    on_node 'echo exit >>/usr/local/bin/from-zip && dpkg --remove agent'
    for resource in apt_repository:tool download:/usr/local/bin/from-zip download:/var/cache/agent.deb; do
        prints 2 "$resource" hacluster --json drift-check
    done
    apply
    has_release 1.0
    is_converged
}

upgrade_to_locked_files() {
    publish_release 2.0
    declare_tool 2.0 "$vendor"
    hacluster pin
    mv site/2.0/release.zip site/original.zip && cp site/1.0/release.zip site/2.0/
    prints 1 'checksum mismatch' apply
    prints 0 'release 1.0' on_node from-zip
    mv site/original.zip site/2.0/release.zip
    apply
    has_release 2.0
    is_converged
}

remove_everything() {
    sed -i '/^\[tool\]/,$d' cluster.toml
    apply
    on_node '! find /etc/apt /usr/local/bin /usr/bin /var/cache /var/lib/hacluster/provenance \
        -name "hacluster-tool*" -o -name "from-*" -o -name agent -o -name agent.deb -o -path "*/provenance/*" | grep .'
}

start_vendor
pin_releases
refuse_untrusted_repositories
install_and_repair
upgrade_to_locked_files
remove_everything
echo "refused: a wrong, an expired and an unpinned key, and a replaced archive; 3 kinds of drift repaired"
