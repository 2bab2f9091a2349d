# Adds latency between sites. Not every kernel has netem, so the bridge passes the packets to a
# netfilter queue, where delay_packets.py holds them. The rules match addresses, and therefore
# outlast a reboot or reset of a host.
# shellcheck shell=bash

remove_latency() {
    local mark file=$RUN/latency
    [[ -e $file ]] || return 0
    ! network_exists || inside iptables --flush FORWARD
    mark=$(<"$file")
    if [[ $mark && $(process_mark "${mark%% *}") == "$mark" ]]; then
        kill "${mark%% *}"
        wait_for 10 has_ended "${mark%% *}" || die "latency: delay_packets.py does not stop"
    fi
    rm "$file"
}

has_ended() { [[ -z $(process_mark "$1") ]]; }
has_packet_queue() { inside grep -qs . /proc/net/netfilter/nfnetlink_queue; }

exec_packet_delay() {
    close_inherited
    exec setsid "${INSIDE[@]}" python3 "$LAB/lib/delay_packets.py" "$1"
}

# set_latency MS SITE SITE...: sets the round-trip time between all sites. `off` removes it.
set_latency() {
    local round_trip=${1:-} site sites=() from to
    [[ $round_trip != off ]] || { remove_latency; return; }
    [[ $round_trip =~ ^[1-9][0-9]*$ && $# -ge 3 ]] || die "lab latency MS SITE SITE... | off"
    network_exists || die "lab is down"
    for site in "${@:2}"; do sites+=("$(site_addresses "$site")"); done
    remove_latency
    inside sysctl -qw net.bridge.bridge-nf-call-iptables=1 || die "latency: load the kernel module br_netfilter"
    exec_packet_delay "$round_trip" </dev/null >"$RUN/latency.log" 2>&1 &
    process_mark $! >"$RUN/latency"
    wait_for 30 has_packet_queue || die "latency: delay_packets.py does not start: $(<"$RUN/latency.log")"
    for from in "${sites[@]}"; do
        for to in "${sites[@]}"; do
            [[ $from == "$to" ]] || inside iptables --append FORWARD --source "$from" --destination "$to" --jump NFQUEUE
        done
    done
}
