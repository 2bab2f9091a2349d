# shellcheck shell=bash
# The journals of two nodes go to VictoriaLogs on node1.
# shellcheck source=common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
URL=https://192.168.15.101:9428

query() { as_admin "$(hacluster output logs.password)" "$URL/select/logsql/query" --data-urlencode "query=$1"; }

# has_lines COUNT FILTER: succeeds if that many different messages match.
has_lines() { prints 0 "\"lines\":\"$1\"" query "$2 | stats count_uniq(_msg) lines"; }

as_agent() { lab sh node2 "cd /etc/hacluster-logs-agent && curl -fsS --cacert ca.crt --cert client.crt --key client.key $*"; }

collect_journals() {
    declare_no_database
    printf '[[node]]\nname = "node2"\naddress = "192.168.15.102"\n[logs]\n' >>cluster.toml
    lab sh node2 logger -t drill before the installation
    prints 1 'hacluster pin' apply
    bundle_victoria_logs
    apply
    is_converged
    [[ $(hacluster output logs.url) == "$URL" ]]
    lab sh node1 logger -t drill -p err on the store
    eventually has_lines 1 '_HOSTNAME:=node1 SYSLOG_IDENTIFIER:=drill level:=error "on the store"'
    eventually has_lines 1 '_HOSTNAME:=node2 "before the installation"'
    eventually prints 0 '"_msg"' query '_time:1h _HOSTNAME:=node2 _SYSTEMD_UNIT:=ssh.service | limit 1'
}

refuse_other_clients() {
    local old
    prints 22 401 https "$URL/select/logsql/query?query=*"
    prints 22 401 https --data x "$URL/insert/journald/upload"
    prints 22 401 as_agent "$URL/select/logsql/query?query=a"
    prints 0 '127.0.0.1:9429' lab sh node1 ss -Hltn sport = :9429
    lab sh node2 '! ss -Hltn sport = :19532 | grep .'
    old=$(hacluster output logs.password)
    printf %s "$PASSWORD" | hacluster secrets set logs-password
    apply
    prints 22 401 as_admin "$old" "$URL/health"
    as_admin "$PASSWORD" "$URL/select/vmui/" >/dev/null
}

catch_up_after_outage() {
    # The store keeps a line in memory for up to 11 s.
    sleep 12
    lab kill node1
    lab sh node2 'seq -f "outage %g" 200 | logger -t outage'
    # The agent must resume from its saved position, not from memory.
    lab sh node2 timeout 60 systemctl restart hacluster-logs-agent
    lab boot node1
    eventually has_lines 200 'SYSLOG_IDENTIFIER:=outage'
    has_lines 1 '"before the installation"'
    is_converged
}

remove_logs() {
    sed -i '/^\[logs\]/,$d' cluster.toml
    apply
    lab sh node2 '! systemctl is-active hacluster-logs-agent && ! test -e /etc/hacluster-logs-agent/client.key'
    lab sh node1 '! systemctl is-active hacluster-logs hacluster-logs-gateway && test -d /var/lib/victorialogs/partitions'
}

trap 'rm -rf bundle cluster.lock' EXIT
collect_journals
refuse_other_clients
catch_up_after_outage
memory="store $(memory_of node1 hacluster-logs), gateway $(memory_of node1 hacluster-logs-gateway), agent $(memory_of node2 hacluster-logs-agent)"
remove_logs
echo "200 of 200 lines arrived after a power cut of the store; $memory"
