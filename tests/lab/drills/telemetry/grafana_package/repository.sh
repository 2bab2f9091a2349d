# shellcheck shell=bash
# Serves the stand-in for Grafana from a signed apt repository in the lab's network.
package_files=$(dirname "${BASH_SOURCE[0]}")
ARCH=$(dpkg --print-architecture)
export GNUPGHOME=$PWD/gnupg

build_package() {
    install -D "$package_files/grafana.py" package/usr/share/grafana/bin/grafana
    install -D -m 0644 /dev/null package/usr/share/grafana/data/plugins-bundled/prometheus/plugin.json
    install -D "$package_files/postinst.sh" package/DEBIAN/postinst
    install -D -m 0644 -t package/usr/lib/systemd/system "$package_files/grafana-server.service"
    printf 'Package: grafana\nVersion: 1\nArchitecture: all\nDepends: python3\nMaintainer: lab\nDescription: stand-in\n' >package/DEBIAN/control
    dpkg-deb -Zgzip --root-owner-group --build package site/pool/grafana.deb
}

start_repository() {
    local index
    index=main/binary-$ARCH/Packages
    mkdir -p site/pool "site/dists/stable/${index%/*}" && mkdir -m 0700 gnupg
    build_package
    gpg --batch --quiet --passphrase '' --quick-generate-key lab@example.org ed25519 sign never
    gpg --armor --export >site/gpg.key
    (cd site && dpkg-scanpackages pool >"dists/stable/$index")
    (cd site/dists/stable && printf 'Suite: stable\nComponents: main\nDate: %s\nSHA256:\n %s %s %s\n' \
        "$(date -Ru)" "$(sha256sum <"$index" | cut -c1-64)" "$(stat -c %s "$index")" "$index" | gpg --clearsign >InRelease)
    python3 -m http.server --bind 192.168.15.1 --directory site 8081 >/dev/null 2>&1 &
    server=$!
    trap 'kill "$server"; gpgconf --kill gpg-agent; rm -rf site package gnupg playbooks templates bundle cluster.lock' EXIT
    eventually curl -fsS -o /dev/null http://192.168.15.1:8081/gpg.key
}

# Prints the keys of [grafana] that select the repository.
repository_keys() {
    echo 'repository = "http://192.168.15.1:8081"'
    gpg --with-colons --list-keys | awk -F: '$1 == "fpr" { print "fingerprint = \"" $10 "\"" }'
}
