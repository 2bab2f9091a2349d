# The directories, hosts and packages of the lab, in the form that the sandbox scripts expect.
# shellcheck shell=bash disable=SC2034 # variables are used by the other sourced files

CACHE=${HACLUSTER_LAB_CACHE:-$HOME/.cache/hacluster-lab}
IMAGES=${HACLUSTER_LAB_IMAGES:-$CACHE}
NS=${HACLUSTER_LAB_NAMESPACE:-hac-lab}
SUITE=${HACLUSTER_LAB_OS:-trixie}
GATEWAYS=(192.168.15.1/24)
DEFAULT_HOSTS=(node1 node2 node3 nas)

declare -A ADDRESS=(
    [node1]=192.168.15.101 [node2]=192.168.15.102 [node3]=192.168.15.103
    [nas]=192.168.15.50
    # node4 and the hosts after it are spares, for growing a cluster and for a witness.
    [node4]=192.168.15.104 [node5]=192.168.15.105 [witness]=192.168.15.51
)
# The hosts for tests/bench use .121 to .184, which avoids the other hosts and the VIPs.
BENCH_HOSTS=64
for ((n = 1; n <= BENCH_HOSTS; n++)); do ADDRESS[bench$n]=192.168.15.$((120 + n)); done

known() { [[ -n ${ADDRESS[$1]:-} ]] || die "no host '$1'; hosts: $(names "${!ADDRESS[@]}" | sed 's/bench[0-9]* //g')and bench1 to bench$BENCH_HOSTS"; }
host_name() { say "$1"; }
host_network() { printf 'Address=%s/24\nGateway=%s\n' "${ADDRESS[$1]}" "${GATEWAYS%/*}"; }

# Prints the image's packages. A name followed by [release] applies only to that Debian release.
image_packages() {
    sed -e 's/#.*//' -e "s/\[$SUITE\]//" -e '/\[/d' -e 's/[[:space:]]//g' -e '/^$/d' "$LAB/packages"
    # shellcheck disable=SC2086 # a list of names
    [[ ! ${HACLUSTER_LAB_PACKAGES:-} ]] || printf '%s\n' $HACLUSTER_LAB_PACKAGES
}
