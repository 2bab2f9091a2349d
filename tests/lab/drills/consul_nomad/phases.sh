#!/bin/bash
# The phases of the Consul and Nomad drill. Runs the phase that the argument names, next to cluster.toml.
here=$(dirname "$0")
# shellcheck source=../scenario_helpers.sh
. "$here/../scenario_helpers.sh"

declare -A SITE=([node1]=north [node2]=south [node3]=west [nas]=north)
declare -A ADDRESS=([node2]=192.168.15.102 [node3]=192.168.15.103 [nas]=192.168.15.50)

is_healthy() { prints 0 'nomad: 3 of 3 members healthy' hacluster status; }
nomad_api() { lab sh node1 "nomad operator api /v1/$1 </dev/null"; }
leader() { nomad_api operator/raft/configuration | jq -r '.Servers[] | select(.Leader).Node | split(".")[0]'; }
running_nodes() { nomad_api "job/$1/allocations" | jq -r '.[] | select(.ClientStatus == "running").NodeName'; }
page() { curl -qfsS -m 5 "http://${ADDRESS[$1]}:20080/${2-}"; }
logged() { "$@" 2>&1 | tee output.log; }
set_tag() { sed -i "s|/web:[^\"]*\"|/web:$1\"|" "${2:-cluster.toml}"; }

# serves VERSION: succeeds if two nodes serve this version of the application.
serves() {
    local node count=0
    for node in $(running_nodes app-web); do
        [[ $(page "$node") == "$1 "* ]] && count=$((count + 1))
    done
    ((count == 2))
}

# is_registered SERVICE NODE: succeeds if Consul in the site `west` finds the healthy service on the node.
is_registered() {
    prints 0 "\"Node\":\"$2\"" lab sh node3 "curl -qsS 'http://127.0.0.1:8500/v1/health/service/$1?passing&dc=${SITE[$2]}'"
}

# collect NAME: runs a collector of [monitoring] on node1.
collect() {
    lab sh node1 "cd /usr/local/lib/hacluster/[0-9a-f]*/ && python3 -m hacluster_node.collectors.$1"
}

prepare() {
    : >result.txt
    install -D -t templates "$here/report.nomad.hcl"
    hacluster secrets init
    "$here/../../apps/supply_images.sh"
}

first_apply() {
    apply
    is_converged
    eventually is_healthy
    hacluster drift-check
}

application() {
    serves 1.0
    prints 0 'row ' page "$(running_nodes app-web | sed 1q)" write.cgi
    # shellcheck disable=SC2016 # the text must arrive unexpanded
    prints 0 'TEXT=${node.datacenter} "<é>" \ #1' hacluster exec --app web -- env
    lab sh node1 nomad job periodic force job-cleanup
    eventually prints 0 job lab sh node2 "runuser -u postgres -- psql -At shop -c 'select kind from events'"
    prints 1 'Permission denied' lab sh node1 'NOMAD_TOKEN= nomad job status'
    prints 1 'Permission denied' lab sh node3 'CONSUL_HTTP_TOKEN= consul kv put a b'
    prints 0 node3.west hacluster exec --on node1 -- consul members -wan
    prints 0 eligible hacluster exec --on node1 -- nomad node status
    prints 0 'serving version' hacluster exec --on node1 -- nomad alloc logs -job app-web
    prints 0 'job_healthy{name="app-web"} 1' collect nomad
    prints 0 'datacenter_up{datacenter="west"} 1' collect consul
}

discovery() {
    eventually is_registered report "$(running_nodes report)"
    eventually is_registered pg-primary node2
    eventually is_registered pg-replica nas
    hacluster switchover nas --auto-approve
    eventually is_registered pg-primary nas
    eventually is_registered pg-replica node2
    if is_registered pg-primary node2 2>/dev/null; then false; fi
}

releases() {
    set_tag 1.1
    prints 0 '+image: 192.168.15.50:5000/web:1.1' hacluster plan
    apply
    serves 1.1
    set_tag bad-migration
    prints 1 'already exists' apply
    serves 1.1
    set_tag crashing
    prints 1 'cannot parse the configuration' logged apply
    grep -q 'the deployment of app-web failed' output.log
    serves 1.1
    set_tag 1.1
    set_tag crashing templates/report.nomad.hcl
    prints 1 'the previous version is running again' apply
    echo 'job "report" { grup {} }' >templates/report.nomad.hcl
    prints 0 'Nomad would reject this job' hacluster plan
    cp "$here/report.nomad.hcl" templates
    is_converged
}

drift() {
    lab sh node1 'nomad job scale -detach app-web 1 && nomad job stop -detach report'
    prints 2 nomad_job:app-web hacluster drift-check
    prints 2 'the Nomad job report is stopped' hacluster status
    apply
    serves 1.1
    sed -i '/^jobs /d' cluster.toml
    apply
    prints 1 'No job' lab sh node1 nomad job status report
    is_converged
}

rolling_restart() {
    local leader node
    leader=$(leader)
    hacluster exec -- 'echo "# edited" >>/etc/nomad.d/nomad.hcl'
    apply
    for node in node1 node2 node3; do
        echo "$(lab sh $node systemctl show -P ActiveEnterTimestampMonotonic nomad) $node"
    done | sort -n | tail -1 | grep -w "$leader"
    nomad_api nodes | jq -e 'length == 3 and all(.LastDrain.Status == "complete" and .SchedulingEligibility == "eligible")'
    eventually serves 1.1
}

node_drain() {
    local node
    node=$(running_nodes app-web | grep -v nas | sed 1q)
    prints 0 "$node: draining the Nomad client" hacluster node drain "$node"
    [[ $(running_nodes app-web) != *"$node"* ]]
    nomad_api nodes | jq -e 'map(select(.SchedulingEligibility == "ineligible")) | length == 1'
    hacluster node undrain "$node"
    nomad_api nodes | jq -e 'all(.SchedulingEligibility == "eligible")'
    eventually serves 1.1
}

rotation() {
    local consul nomad
    consul=$(lab sh node1 jq -r .management_token /etc/hacluster/consul.json)
    nomad=$(lab sh node1 jq -r .management_token /etc/hacluster/nomad.json)
    hacluster secrets rotate {consul,nomad}-{gossip_key,management_token} consul-{agent,service}_token
    hacluster plan >plan.txt
    apply
    prints 1 '' grep -F -e "$consul" -e "$nomad" -e "$(lab sh node1 jq -r .gossip_key /etc/hacluster/consul.json)" plan.txt
    prints 1 'ACL not found' lab sh node1 "CONSUL_HTTP_TOKEN=$consul consul acl token list"
    prints 1 403 lab sh node1 "NOMAD_TOKEN=$nomad nomad job status"
    is_converged
    eventually is_healthy
}

# Cuts the power of a site with a Consul server, a Nomad server and a replica of the application.
lose_site() {
    local node started
    node=$(running_nodes app-web | grep -v nas | sed 1q)
    prints 0 'jobs are rescheduled' hacluster explain faults --without "$node"
    lab kill "$node"
    started=$SECONDS
    eventually serves 1.1
    echo "rescheduled after $((SECONDS - started)) s" >result.txt
    eventually prints 0 'row ' page nas write.cgi
    prints 0 "datacenter_up{datacenter=\"${SITE[$node]}\"} 0" collect consul
    lab sh node1 'echo "# edited" >>/etc/nomad.d/nomad.hcl'
    prints 1 "nothing was changed: without $node, nomad members restart only while all others are healthy" apply
    lab boot "$node"
    eventually prints 0 'members healthy' bash -c "hacluster status | grep 'nomad: 3 of 3'"
    apply
    eventually is_healthy
}

# The server of the site `south` loses Nomad's data, and gets it back from the other two.
nomad_server_wiped() {
    lab sh node1 nomad var put marker value=kept
    lab sh node2 'systemctl stop nomad && rm -r /var/lib/nomad/server'
    apply
    eventually is_healthy
    eventually prints 0 kept lab sh node2 "nomad operator api '/v1/var/marker?stale' </dev/null"
    eventually is_converged
}

# Destroys the data of the primary datacenter, and restores the snapshot that another site holds.
restore_consul() {
    local snapshots hint
    lab sh node1 consul kv put marker kept
    lab sh node3 'mkdir -p /var/backups/consul/north && touch /var/backups/consul/north/19{10..70}.snap'
    eventually lab sh node3 systemctl start consul-snapshot
    mapfile -t snapshots < <(hacluster exec --on node3 -- ls /var/backups/consul/north)
    ((${#snapshots[@]} == 48))
    lab sh node1 'systemctl stop consul && rm -r /var/lib/consul/*'
    prints 0 'row ' page "$(running_nodes app-web | sed 1q)" write.cgi
    hint=$(refusal "${snapshots[-1]}" apply)
    prints 1 '' lab sh node3 systemctl start consul-snapshot
    [[ $(lab sh node3 'ls /var/backups/consul/north/*.snap | tail -n 1') == */"${snapshots[-1]}" ]]
    $hint
    eventually prints 0 kept lab sh node1 consul kv get marker
    eventually is_registered pg-primary nas
    eventually is_converged
}

run_phases "$@"
