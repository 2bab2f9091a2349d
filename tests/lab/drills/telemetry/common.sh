# shellcheck shell=bash
# The helpers that the scenarios in this directory share.
# shellcheck source=../scenario_helpers.sh
. "$(dirname "${BASH_SOURCE[0]}")/../scenario_helpers.sh"
umask 022
ARCH=$(dpkg --print-architecture)
# shellcheck disable=SC2034 # the scenarios use it
PASSWORD="a \$HOME \"b\" #;\\'"

# bundle_program NAME MEMBER URL: packs the lab's build of a program as the vendor's archive at URL, and puts it
# into the lock file and the offline bundle.
bundle_program() {
    local sum
    mkdir -p bundle
    tar -cPf bundle/new --transform "s|.*|$2|" "$(lab program "$1")"
    sum=$(sha256sum <bundle/new | cut -c1-64)
    mv bundle/new "bundle/$sum"
    [[ -e cluster.lock ]] || echo 'version = 1' >cluster.lock
    printf '[file."%s"]\nsha256 = "%s"\n' "$3" "$sum" >>cluster.lock
}

bundle_victoria_logs() {
    bundle_program victoria-logs victoria-logs-prod \
        "https://github.com/VictoriaMetrics/VictoriaLogs/releases/download/v1.52.0/victoria-logs-linux-$ARCH-v1.52.0.tar.gz"
}

bundle_trace_programs() {
    bundle_program jaeger "jaeger-2.20.0-linux-$ARCH/jaeger" \
        "https://github.com/jaegertracing/jaeger/releases/download/v2.20.0/jaeger-2.20.0-linux-$ARCH.tar.gz"
    bundle_program otelcol otelcol \
        "https://github.com/open-telemetry/opentelemetry-collector-releases/releases/download/v0.165.0/otelcol_0.165.0_linux_$ARCH.tar.gz"
}

declare_no_database() { printf '[etcd]\nenabled = false\n[postgres]\nenabled = false\n' >>cluster.toml; }

https() { curl -fsS -m 20 --cacert <(hacluster output ca_certificate) "$@"; }

# as_admin PASSWORD CURL_ARGUMENT...: keeps the password out of curl's command line.
as_admin() { https -H @<(echo "Authorization: Basic $(printf admin:%s "$1" | base64 -w0)") "${@:2}"; }

# memory_of NODE UNIT: prints the resident memory of the unit's processes in MB.
memory_of() {
    lab sh "$1" ps -eo unit:60,rss | awk -v unit="$2.service" '$1 == unit { sum += $2 } END { printf "%d MB", sum / 1024 }'
}
