# shellcheck shell=bash
# The Internet of the Kubernetes drills, on the host INTERNET_HOST with the address INTERNET, and clients of their URL.
PLATFORM=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
# shellcheck source=../../lib/kubernetes.sh
. "$PLATFORM/../../lib/kubernetes.sh"
# shellcheck disable=SC2034 # the scenarios use NODES
NODES=(node1 node2 node3) NAME=app.example.org VIP=192.168.15.100
server=node1

kube() { lab enter "$server" kubectl --request-timeout=20s "$@"; }
page() { curl -qfsS -m 3 --cacert internet.crt --connect-to "::$VIP:" "https://$NAME$1"; }
page_through_tunnel() { curl -qfsS -m 3 --connect-to "::$INTERNET:8080" "http://$NAME$1" "${@:2}"; }
record() { echo "$*" | tee -a results; }
patiently() { HACLUSTER_LAB_SLOWER=$((4 * ${HACLUSTER_LAB_SLOWER:-1})) eventually slowly "$@"; }
slowly() { "$@" || { sleep 4 && return 1; }; }

# archive_of REFERENCE: prints the path of an image in the offline bundle.
archive_of() { echo "bundle/$(tr /: += <<<"$1").x86_64.tar"; }

# bundle_image REFERENCE PROGRAM: adds an image that trusts the lab's Internet to the offline bundle.
bundle_image() {
    install -D -t "images/$2" "programs/$2"
    install -D internet.crt "images/$2/etc/ssl/certs/ca-certificates.crt"
    pack_image "$(archive_of "$1")" "$1" "images/$2" "/$2"
}

download_programs() {
    local name
    mkdir -p programs
    for name in cloudflared cert-manager; do tar -C programs -xf "$(lab program $name)"; done
}

start_internet() {
    # The mock of the DNS API contains the token that it expects.
    install -m 0700 programs/edge "$PLATFORM/../../zone.py" "$(lab root "$INTERNET_HOST")/opt"
    lab sh "$INTERNET_HOST" sh -s "$INTERNET" <"$PLATFORM/internet_host.sh" >internet.crt
    bundle_image docker.io/cloudflare/cloudflared:2026.10.2 cloudflared
    printf lab-dns-token | hacluster secrets set cloudflare-dns
}

# Pins the lab's manifest in the copy of the playbook.
supply_cert_manager() {
    local sum
    bundle_image quay.io/jetstack/cert-manager-controller:v1.21.1 controller
    cat programs/crds/*.yaml "$PLATFORM/cert-manager.yaml" >manifest
    sum=$(sha256sum manifest | cut -c-64)
    mv manifest "bundle/$sum"
    sed -Ei "s/[0-9a-f]{64}/$sum/; /cert-manager-(webhook|cainjector)/d" playbooks/cert-manager.toml
}
