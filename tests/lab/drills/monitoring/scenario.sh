# shellcheck shell=bash
# Runs in the lab's network, in a directory with this drill's cluster.toml. Arguments select the steps to run.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=../scenario_helpers.sh
. "$here/../scenario_helpers.sh"
# shellcheck source=runbooks.sh
. "$here/runbooks.sh"

is_soaking() { [[ ${HACLUSTER_LAB:-} == soak ]]; }

results=()
report() { results+=("$*") && echo "$(date +%T) $*" >&2; }

# within SECONDS COMMAND...: retries the command until it succeeds.
within() {
    local deadline=$((SECONDS + $1))
    until "${@:2}" >/dev/null 2>&1; do
        ((SECONDS < deadline)) || { "${@:2}"; return; }
        sleep 2
    done
}

# on_prometheus PATH [OPTION...]: requests a path from the Prometheus on node2.
on_prometheus() {
    lab enter node2 curl -q -K /etc/hacluster-monitoring/client.curl "${@:2}" "https://127.0.0.1:9090$1"
}

query() { on_prometheus /api/v1/query --data-urlencode "query=$1" | jq -c '.data.result[]'; }

has_no() {
    local series
    series=$(query "$1") || return
    [[ -z $series ]] || { echo "$1 returns $series" >&2 && return 1; }
}

has() { [[ -n $(query "$1") ]]; }
is_quiet() { has 'ALERTS{alertname="Heartbeat"}' && has_no 'ALERTS{alertname!="Heartbeat"} or up == 0 or hacluster:maintenance'; }
has_received() { [[ $(wc -l <mail.log) -ge $1 && $(wc -l <webhook.log) -ge $1 ]]; }

# expect_messages [TITLE...]: compares the messages since the previous call with the titles.
expect_messages() {
    local expected mails hooks deliveries
    expected=$(printf '%s\n' "$@")
    mails=$(jq -r '.subject | sub("^\\[watched\\] "; "") | sub("^(CRITICAL|WARNING|NOTICE)"; "FIRING")' mail.log)
    hooks=$(jq -r '.body | (.status | ascii_upcase) + ": " + .commonLabels.alertname
        + (if .commonLabels.node then " on " + .commonLabels.node else "" end)' webhook.log)
    deliveries=$(jq -r '"\(.time | strftime("%T")) \(input_filename) from \(.sender)"' mail.log webhook.log)
    forget_messages
    [[ $mails == "$expected" && $hooks == "$expected" ]] && return
    printf 'expected:\n%s\nmail:\n%s\nwebhook:\n%s\ndeliveries:\n%s\n' "$expected" "$mails" "$hooks" "$deliveries" >&2
    return 1
}

forget_messages() { cat mail.log >>earlier-mail.log && : >mail.log && : >webhook.log; }

# hold_fault START: waits until the alerts that a fault could cause in turn are due.
hold_fault() { sleep $(($1 + 260 > EPOCHSECONDS ? $1 + 260 - EPOCHSECONDS : 0)); }

# expect_delay TITLE START LIMIT: requires that both receivers had the alert within LIMIT seconds of START.
expect_delay() {
    local delay
    delay=$(jq -s --arg name "${1%% *}" --argjson start "$2" '
        map(select(.subject // .body.commonLabels.alertname | contains($name)).time)
        | if length == 2 then max - $start | round else error("\(length) messages for \($name)") end' mail.log webhook.log)
    report "$1: $delay s"
    ((delay <= $3))
}

# expect_alert TITLE LIMIT FAULT REPAIR [hold]: expects one notification within LIMIT seconds of the fault, and one
# resolution. With `hold` or in the soak tier, the fault is held.
expect_alert() {
    local start
    within 400 is_quiet
    expect_messages
    start=$(date +%s)
    eval "$3"
    within 300 has_received 1
    expect_delay "$1" "$start" "$2"
    if [[ ${5:-} ]] || is_soaking; then hold_fault "$start"; fi
    eval "$4"
    within 300 has_received 2
    within 400 is_quiet
    expect_messages "FIRING: $1" "RESOLVED: $1"
}

install() {
    local name
    [[ -e secrets.toml ]] || hacluster secrets init
    for name in heartbeat webhook slack pagerduty telegram ntfy; do
        printf 'http://192.168.15.1:8080/%s' "$name" | hacluster secrets set "$name-url"
    done
    printf 'http://192.168.15.1:8081/closed' | hacluster secrets set closed-url
    printf 'the-token' | hacluster secrets set token
    apply
    is_converged
    within 400 is_quiet
    prints 0 'none firing' hacluster status
    expect_messages
    test -s heartbeat.log
}

access_control() {
    hacluster output ca_certificate >ca.crt
    prints 22 401 curl -fsS --cacert ca.crt https://192.168.15.102:9090/api/v1/rules
    prints 22 401 curl -fsS --cacert ca.crt https://192.168.15.102:9093/api/v2/alerts
    prints 0 '<h2 id="NodeDown">' curl -fsS --cacert ca.crt -K <(echo "user = admin:$(hacluster output monitoring.password)") \
        https://192.168.15.102:9090/user/runbook.html
    prints 56 'certificate' lab enter node2 curl -fsS --cacert /etc/hacluster/pki/ca.crt https://192.168.15.101:9099/metrics
}

# Compares the metrics in the rules with those that Prometheus has scraped.
metrics_exist() {
    local missing
    on_prometheus /api/v1/label/__name__/values | jq -r '.data[]' >scraped.txt
    missing=$(on_prometheus /api/v1/rules | jq -r '.data.groups[].rules[].query' |
        sed -E 's/"[^"]*"//g; s/hacluster:[a-z_]+|count_values//g; s/\{[^}]*\}//g; s/(by|on|ignoring|without|group_left|group_right) \([^)]*\)//g; s/[a-z_]+\(//g' |
        grep -oE '\b[a-z]+_[A-Za-z0-9_]+' | sort -u | grep -vxFf scraped.txt | grep -vxFf "$here/unverified-metrics.txt" || :)
    [[ -z $missing ]] || { echo "not scraped: $missing" >&2 && return 1; }
    on_prometheus /api/v1/rules | jq -e '[.data.groups[].rules[].health] | unique == ["ok"]' >/dev/null
}

panels() { python3 "$here/../../check_panels.py" node2; }

# Prints the proportional set size of a node's monitoring services in MB.
memory_of() {
    lab enter "$1" sh -c "for pid in \$(pgrep '^prometheus'); do cat /proc/\$pid/smaps_rollup; done" |
        awk '/^Pss:/ { kib += $2 } END { printf "%d", kib * 1024 / 1e6 }'
}

memory() {
    local monitoring other
    monitoring=$(memory_of node2) other=$(memory_of node1)
    report "memory: $monitoring MB on a monitoring node, $other MB on another"
    ((0 < other && other <= 120 && monitoring <= 400))
}

receivers() {
    local id
    cp cluster.toml before.toml
    cat "$here/other-receivers.toml" >>cluster.toml
    apply
    prints 2 'connection refused' hacluster alerts test
    jq -es 'all(.body.attachments[0].title | contains("Test"))' slack.log
    jq -es 'all(.body.routing_key == "the-token" and .body.payload.severity == "info")' pagerduty.log
    jq -es 'all(.path == "/telegram/botthe-token/sendMessage" and .body.chat_id == "-100123")' telegram.log
    jq -es 'all(.path | contains("template=yes"))' ntfy.log
    jq -es 'length == 2 and all(.authorization == "Bearer the-token")' webhook.log
    [[ $(cat slack.log pagerduty.log telegram.log ntfy.log | wc -l) == 8 ]]
    mv before.toml cluster.toml
    apply
    prints 0 accepted hacluster alerts test
    forget_messages

    id=$(hacluster --json alerts silence DiskAlmostFull --on node1 --for 30m | jq -r 'select(.id).id')
    prints 0 'alertname=DiskAlmostFull, node=node1' hacluster alerts
    prints 0 'Ended the silence' hacluster alerts unsilence "$id"
    prints 1 'no active silence' hacluster alerts unsilence "$id"
}

# An apply mutes all alerts within 30 minutes of a change to the rules, and only some afterwards. After `idle`,
# this step therefore tests the first case in the full tier and the second in the soak tier.
rolling_apply() {
    within 400 is_quiet
    sed -i 's/^parameters = { max_worker_processes = 8/parameters = { max_worker_processes = 9/' cluster.toml
    apply
    prints 0 9 hacluster psql -- -Atc 'SHOW max_worker_processes'
    within 400 is_quiet
    sleep 150
    expect_messages
}

# A switchover counts as a failover if the former primary fails before Prometheus has seen it as a replica.
make_primary() {
    ! has "patroni_primary{node=\"$1\"} == 1" || return 0
    hacluster switchover "$1" --auto-approve
    within 90 has "last_over_time(hacluster:switchover{primary=\"$1\"}[1m])"
}

primary_killed() {
    make_primary node1
    expect_alert 'NodeDown on node1' 90 'lab kill node1' 'lab boot node1' hold
    tail -n 2 earlier-mail.log | grep -q 'If node2 fails too'
}

# The replica is also a monitoring node, which must not report the others when it returns.
replica_cut_off() {
    make_primary node1
    expect_alert 'NodeDown on node3' 90 'lab link node3 down' 'lab link node3 up'
}

monitoring_node_killed() { expect_alert 'NodeDown on node2' 90 'lab kill node2' 'lab boot node2'; }

# These faults are independent, so they share one wait.
service_faults() {
    local redis titles title start
    within 400 is_quiet
    expect_messages
    redis=$(query 'redis_instance_info{job="redis", role="master"}' | jq -r .metric.node)
    titles=('BackupRepositoryDown on nas' 'DiskAlmostFull on node1' "RedisDown on $redis")
    start=$EPOCHSECONDS
    lab enter nas systemctl stop pgbackrest
    lab enter node1 sh -c 'mkdir -p /mnt/data && mount -t tmpfs -o size=100m tmpfs /mnt/data && fallocate -l 86M /mnt/data/big'
    lab enter "$redis" sh -c 'systemctl kill -s KILL redis-server; systemctl stop redis-server'
    hold_fault "$start"
    for title in "${titles[@]}"; do expect_delay "$title" "$start" 200; done
    expect_only "${titles[@]/#/FIRING: }"
    lab enter nas systemctl start pgbackrest
    lab enter node1 rm /mnt/data/big
    lab enter "$redis" systemctl start redis-server
    within 400 is_quiet
    expect_only "${titles[@]/#/RESOLVED: }"
    lab enter node1 umount /mnt/data
}

# expect_only TITLE...: waits for these messages, in any order, and fails if another has arrived.
expect_only() {
    local log
    within 300 has_received $#
    for log in mail.log webhook.log; do
        jq -sc 'sort_by((.subject // "" | sub("^.*?: "; "")), .body.commonLabels.alertname)[]' $log >sorted.log
        cat sorted.log >$log
    done
    expect_messages "$@"
}

# The node with the full disk is the primary and dies, so the metrics of both earlier faults vanish or move.
overlapping_faults() {
    make_primary node1
    within 400 is_quiet
    expect_messages
    : >earlier-mail.log
    lab enter nas systemctl stop pgbackrest
    lab enter node1 sh -s <"$here/fill-disk.sh"
    hacluster psql -- -qc 'CREATE TABLE IF NOT EXISTS marker ()' -c 'SELECT pg_switch_wal()' >/dev/null
    expect_only 'FIRING: BackupRepositoryDown on nas' 'FIRING: DiskAlmostFull on node1'
    grep -qE '/mnt/data on node1 is 90 % full, with 10MiB free' earlier-mail.log
    grep -q 'The primary on node1 cannot read' earlier-mail.log

    lab kill node1
    expect_only 'FIRING: NodeDown on node1'
    tail -n 1 earlier-mail.log | grep -qE 'failed over from node1 to node[23]. Commits may be lost'
    prints 4 'node1 is unreachable' hacluster status
    within 120 has 'hacluster_backup_repository_up{node!="node1"} == 0'
    sleep 100
    expect_messages
    alertmanager_alerts | jq -e 'any(.labels.alertname == "DiskAlmostFull" and .status.inhibitedBy != [])' >/dev/null

    lab boot node1
    expect_only 'RESOLVED: NodeDown on node1'
    within 200 has_no 'hacluster:active_alert{alertname="NodeDown"}'
    sleep 45
    expect_messages

    lab enter node1 sh -c 'systemctl -q disable fill-disk && rm /mnt/data/big'
    lab enter nas systemctl start pgbackrest
    expect_only 'RESOLVED: BackupRepositoryDown on nas' 'RESOLVED: DiskAlmostFull on node1'
    within 400 is_quiet
    expect_messages
    jq -es 'all(.hello == "example.org")' earlier-mail.log >/dev/null
    lab enter node1 umount /mnt/data
    report "3 faults: 3 notifications, and 3 resolutions after the repairs"
}

alertmanager_alerts() {
    lab enter node2 curl -q -K /etc/hacluster-monitoring/client.curl "$@" https://127.0.0.1:9093/api/v2/alerts
}

ntfy_messages() { curl -qfsS 'http://192.168.15.50:2586/alerts/json?poll=1'; }
# Alerts of earlier phases reach the new receiver too.
has_ntfy_message() { ntfy_messages | jq -es 'any(.title | endswith("LargeGroup"))'; }

# Sends a group of 40 long alerts to the real ntfy.
large_group() {
    lab enter nas sh -c 'apt-get -qq install ntfy >/dev/null 2>&1 && systemctl stop ntfy'
    lab enter nas systemd-run -q --unit=lab-ntfy -p RuntimeMaxSec=900 ntfy serve --listen-http :2586
    printf 'http://192.168.15.50:2586/alerts' | hacluster secrets set ntfy-url
    printf '\n[[receiver]]\ntype = "ntfy"\nurl = "secret://ntfy-url"\n' >>cluster.toml
    apply
    alertmanager_alerts --json "$(jq -nc '[range(40) | {
        labels: {alertname: "LargeGroup", cluster: "watched", severity: "critical", name: tostring},
        annotations: {summary: ("s" * 300), impact: ("i" * 2000), command: "hacluster status"}
    }]')"
    within 60 has_ntfy_message
    ntfy_messages | jq -c '[.title, .priority, .message[-40:]]'
    ntfy_messages | jq -es 'any(.priority == 4 and (.message | endswith("And 30 more.")))' >/dev/null
    report "ntfy accepted a group of 40 alerts"
}

# A frozen service accepts connections and never responds.
frozen_services() {
    local signal='systemctl kill --kill-whom=main patroni etcd-patroni@node3 redis-sentinel --signal' status drift
    make_primary node1
    lab enter node3 sh -c "$signal=STOP"
    hacluster --json status >status.json && status=0 || status=$?
    lab enter node3 sh -c "$signal=CONT"
    jq -e 'select(.state) | .state != "down" and (.members[] | select(.host == "node3") | .healthy == null)' status.json >/dev/null
    [[ $status == 4 ]]
    within 120 hacluster status
    lab enter node3 systemctl kill --signal=STOP hacluster-blackbox-exporter
    hacluster drift-check >drift.txt && drift=0 || drift=$?
    lab enter node3 systemctl kill --signal=CONT hacluster-blackbox-exporter
    grep -q 'health check timed out' drift.txt
    [[ $drift == 4 && $(<drift.txt) != *unhealthy* ]]
    report "frozen services are unknown in status and drift-check"
}

drill_command() {
    within 400 is_quiet
    hacluster drill kill-leader --confirm watched >drill.txt
    report "$(grep -i alert drill.txt)"
}

idle() {
    local minutes=5
    ! is_soaking || minutes=30
    within 400 is_quiet
    : >heartbeat.log
    sleep $((minutes * 60))
    expect_messages
    (($(wc -l <heartbeat.log) >= minutes * 5 / 6))
    report "no message and $(wc -l <heartbeat.log) heartbeats in $minutes minutes"
}

run_phases "$@" >&2
printf '%s\n' "${results[@]}"
