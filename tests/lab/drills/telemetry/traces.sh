# shellcheck shell=bash
# An application outside the node sends spans through the OpenTelemetry Collector to Jaeger.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=common.sh
. "$here/common.sh"

trace_id() { printf 'abcdef%026x' "$1"; }

# send_http NUMBER: sends the span `order-NUMBER`.
send_http() {
    jq -n --arg id "$(trace_id "$1")" --arg name "order-$1" --arg time "$(date +%s%N)" '{resourceSpans: [{
        resource: {attributes: [{key: "service.name", value: {stringValue: "shop"}}]},
        scopeSpans: [{spans: [{traceId: $id, spanId: "0102030405060708", name: $name, startTimeUnixNano: $time, endTimeUnixNano: $time}]}]}]}' |
        https --json @- "$(hacluster output traces.otlp_http_endpoint)/v1/traces"
}

send_grpc() {
    python3 "$here/grpc_span.py" "$(trace_id "$1")" "order-$1" |
        https --http2-prior-knowledge -H 'content-type: application/grpc' -H 'te: trailers' --data-binary @- -o /dev/null \
            "$(hacluster output traces.otlp_grpc_endpoint)/opentelemetry.proto.collector.trace.v1.TraceService/Export"
}

query() { as_admin "$(hacluster output traces.password)" "$(hacluster output traces.url)$1"; }
has_trace() { prints 0 "order-$1" query "/api/traces/$(trace_id "$1")"; }

store_spans() {
    declare_no_database
    echo '[traces]' >>cluster.toml
    bundle_trace_programs
    apply
    is_converged
    send_http 1
    send_grpc 2
    eventually has_trace 1
    eventually has_trace 2
    prints 0 '"data":["shop"]' query /api/services
    prints 22 401 https "$(hacluster output traces.url)/api/services"
    prints 22 400 curl -fsS --json '{}' http://192.168.15.101:4318/v1/traces
    lab sh node1 '! ss -Hltnp | grep jaeger | grep -v " 127.0.0.1:"'
}

survive_outages() {
    lab sh node1 systemctl stop hacluster-traces
    send_http 3
    prints 2 hacluster-traces.service hacluster drift-check
    apply
    eventually has_trace 3
    lab off node1
    lab boot node1
    eventually has_trace 1
    eventually is_converged
}

accept_plain_otlp() {
    echo 'otlp_tls = false' >>cluster.toml
    apply
    prints 0 http:// hacluster output traces.otlp_grpc_endpoint
    send_http 4
    send_grpc 5
    eventually has_trace 4
    eventually has_trace 5
}

remove_traces() {
    sed -i '/^\[traces\]/,$d' cluster.toml
    apply
    lab sh node1 '! ss -Hltn | grep -E ":(431[78]|1668[6-9]) " && test -d /var/lib/jaeger/keys'
}

trap 'rm -rf bundle cluster.lock' EXIT
store_spans
survive_outages
accept_plain_otlp
memory="Jaeger $(memory_of node1 hacluster-traces), collector $(memory_of node1 hacluster-traces-collector)"
remove_traces
echo "spans arrived over HTTP and gRPC, also during an outage of the store; $memory"
