#!/bin/bash
# Tests MetalLB, CoreDNS, metrics-server, cert-manager's controllers and cloudflared in one cluster.
# Runs in a directory that mod.rs has prepared, and adds its measurements to the file `results`.
HERE=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
# shellcheck source=../scenario_helpers.sh
. "$HERE/../scenario_helpers.sh"
INTERNET_HOST=nas INTERNET=192.168.15.50
# shellcheck source=internet.sh
. "$HERE/internet.sh"

# returns_within SECONDS TITLE COMMAND...: measures the time until the command prints the application's page.
returns_within() {
    local start=$SECONDS
    eventually prints 0 '1.0 web-' "${@:3}"
    record "$2: $((SECONDS - start)) s"
    ((SECONDS - start < $1))
}

download() {
    download_programs
    lab packages pebble nfs-common
}

install_cluster() {
    local node start=$SECONDS
    jq -cjn '{a: "account", t: "6ff42ae2-765d-4adf-8112-31c55c1551ef", s: ("tunnel-secret" | @base64)} | @base64' |
        hacluster secrets set tunnel
    for node in "${NODES[@]}"; do lab sh "$node" sh -s <"$HERE/../../apps/fake_nfs.sh"; done
    apply >apply.log
    record "applied in $((SECONDS - start)) s"
    eventually prints 0 'row ' page /write.cgi
    eventually prints 0 'row ' page_through_tunnel /write.cgi
    is_converged
    eventually prints 0 'ingress cert ' hacluster status
}

has_event() { prints 0 found lab enter "$server" runuser -u postgres -- psql -XAtd app -c "select 'found' from events where kind = '$1'"; }

workloads() {
    local node
    eventually has_event worker
    patiently has_event job
    patiently prints 0 succeeded hacluster app list
    prints 0 '1.0 web-' hacluster exec --app worker -- wget -qO- http://web.web.svc.cluster.local
    prints 0 'Read-only file system' hacluster exec --app worker -- sh -c '! touch /uploads/file'
    hacluster exec --app web -- touch /uploads/file
    for node in "${NODES[@]}"; do lab enter "$node" find /srv -path "/srv/$INTERNET:/uploads/file"; done | grep .
    prints 0 OK kube -n cloudflare exec daemonset/cloudflared -- /cloudflared tunnel --config /etc/cloudflared/config.yml ingress validate
}

# The pool has only the ingress VIP, and MetalLB's webhook refuses a second pool with that address.
address_pool() {
    kube create service loadbalancer second --tcp=80
    eventually prints 0 'no available IPs' kube describe service second
    kube delete service second
    kube -n metallb-system get ipaddresspool hacluster -o json | jq '.metadata = {name: "copy"}' |
        prints 1 overlaps kube -n metallb-system create -f -
}

has_pods() { prints 0 "<$1>" kube -n web get deployment web -o 'jsonpath=<{.status.readyReplicas}>'; }

scale_up() {
    local load start
    patiently has_pods 2
    start=$SECONDS
    timeout 500 curl -qs --rate 8/s --cacert internet.crt --connect-to "::$VIP:" "https://$NAME/write.cgi?[1-4000]" >/dev/null 2>&1 &
    load=$!
    patiently has_pods 4
    kill $load
    record "from 2 to 4 pods after $((SECONDS - start)) s of load"
    # The number of pods is no drift.
    is_converged
}

serial() { openssl s_client -connect $VIP:443 -servername $NAME </dev/null 2>/dev/null | openssl x509 -noout -serial; }

# Triggers a renewal as `cmctl renew` does. Every request must succeed until Traefik serves the new certificate.
renewal() {
    local old deadline=$((SECONDS + 240))
    old=$(serial)
    kube -n ingress patch certificate ingress --subresource=status --type=json \
        -p '[{"op": "add", "path": "/status/conditions/-", "value": {"type": "Issuing", "status": "True"}}]'
    while [[ $(serial) == "$old" ]]; do
        ((SECONDS < deadline))
        page / >/dev/null
        sleep 0.5
    done
    page /
}

internet_outage() {
    lab link nas down
    sleep 150
    page /
    prints 0 '<0>' kube -n cloudflare get daemonset cloudflared -o 'jsonpath=<{.status.numberReady}>'
    lab link nas up
    returns_within 30 'tunnel after an Internet outage' page_through_tunnel /
    prints 0 '0 0 0' kube -n cloudflare get pods -o 'jsonpath={..containerStatuses[*].restartCount}'
}

# Kubernetes waits for five minutes without load, most of which the previous phases take.
scale_down() { patiently has_pods 2; }

announcer_lost() {
    local lost
    lost=$(kube -n metallb-system get servicel2status -o 'jsonpath={..status.node}')
    [[ $lost != "$server" ]] || server=node2
    lab kill "$lost"
    returns_within 30 "URL without the announcing $lost" page /
    eventually prints 0 'row ' page /write.cgi
    eventually prints 0 'row ' page_through_tunnel /write.cgi
    prints 4 "$lost" hacluster plan
    lab boot "$lost"
    patiently hacluster status >/dev/null
}

# The router returns minutes after the nodes, by which time Kubernetes would delay the restart of a failing container.
power_cut() {
    lab kill "${NODES[@]}"
    lab link nas down
    local start=$SECONDS
    lab boot "${NODES[@]}"
    patiently prints 0 'row ' page /write.cgi
    record "URL after a power cut: $((SECONDS - start)) s"
    sleep 180
    lab link nas up
    returns_within 30 'tunnel after the late router' page_through_tunnel /
    patiently hacluster status >/dev/null
    is_converged
}

# The pods use more than twice the target, so only the step keeps the autoscaler from going to four pods at once.
scale_for_memory() {
    local pod
    patiently has_pods 2
    sed -i '/^max_replicas/a memory_target = 10\nscale_step = 1' cluster.toml
    apply >apply.log
    for pod in $(kube -n web get pods --field-selector status.phase=Running -o name); do
        kube -n web exec "$pod" -- busybox dd if=/dev/zero of=/dev/shm/ballast bs=1M count=60
    done
    patiently prints 0 'New size: 3; reason: memory resource' kube -n web describe hpa web
    is_converged
}

# journal_has NODE POD MESSAGES: succeeds if the node's journal has exactly these messages of the drill from the pod.
journal_has() {
    [[ $(lab enter "$1" journalctl -q -o cat _SYSTEMD_UNIT=hacluster-pod-logs.service K8S_NAMESPACE=worker "K8S_POD=$2" |
        grep '^drill-' | xargs) == "$3" ]]
}

# The cluster has no log store, so a copy of the playbook without its condition installs the program.
pod_logs() {
    local pod node
    sed '/^when /d; s/"logs-pods"/"drill-pods"/' "$HERE/../../../../playbooks/logs-pods.toml" >playbooks/drill-pods.toml
    hacluster apply --auto-approve --no-diff --target drill-pods >apply.log
    pod=$(kube -n worker exec deployment/worker -- hostname)
    node=$(kube -n worker get pod "$pod" -o 'jsonpath={.spec.nodeName}')
    kube -n worker exec "$pod" -- sh -c 'echo drill-1 >/proc/1/fd/1'
    eventually journal_has "$node" "$pod" drill-1
    lab enter "$node" systemctl stop hacluster-pod-logs
    kube -n worker exec "$pod" -- sh -c 'echo drill-2 >/proc/1/fd/2'
    lab enter "$node" systemctl start hacluster-pod-logs
    eventually journal_has "$node" "$pod" 'drill-1 drill-2'
}

(($#)) || set -- start_internet supply_cert_manager install_cluster workloads address_pool scale_up renewal \
    internet_outage scale_down scale_for_memory announcer_lost power_cut pod_logs
run_phases "$@"
