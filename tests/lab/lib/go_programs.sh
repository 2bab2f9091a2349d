# Builds the programs that neither Debian nor conda-forge has, from their Go modules. They are cached like the
# hosts' image, under the hash of their recipe. Each recipe runs in a directory with the lab's Go files for that
# program, if it has any, and writes the file `program`.
# shellcheck shell=bash

build_victoria_logs() {
    GOBIN=$PWD go install github.com/VictoriaMetrics/VictoriaLogs/app/victoria-logs@v1.52.2
    mv victoria-logs program
}

# Jaeger 2.12.0, without the files of its web interface. `go install` refuses the module's `replace` directive.
build_jaeger() {
    go mod init lab
    go get -tool github.com/jaegertracing/jaeger/cmd/jaeger@v1.75.0
    go build -o program github.com/jaegertracing/jaeger/cmd/jaeger
}

build_flannel_address() {
    go mod init lab
    go get github.com/flannel-io/flannel/pkg/ip@v0.28.4
    go build -o program .
}

build_pgx() {
    go mod init lab
    go get github.com/jackc/pgx/v5@v5.13.0
    go build -o program .
}

build_otelcol() {
    go mod init otelcol
    go get go.opentelemetry.io/collector/{otelcol,service,exporter/otlpexporter,receiver/otlpreceiver}@v0.165.0 \
        go.opentelemetry.io/collector/processor/{batch,memorylimiter}processor@v0.165.0 \
        go.opentelemetry.io/collector/confmap/provider/{env,file}provider@v1.71.0
    go build -mod=mod -o program .
}

# A tar archive of tailscaled, which includes the CLI, its systemd unit, and the lab's coordination server. The
# features that contact outside services are left out.
build_tailscale() {
    local tags
    tags=ts_include_cli$(printf ,ts_omit_%s aws kube ssh systray tpm drive cloud captiveportal portmapper clientupdate)
    go mod init lab
    go get -tool tailscale.com/cmd/tailscaled@v1.102.5
    go build -tags "$tags" -ldflags=-s -o tailscaled tailscale.com/cmd/tailscaled
    go build -tags "$tags" -ldflags=-s -mod=mod -o tailscale-control .
    tar -cf program tailscaled tailscale-control -C "$(go list -f '{{.Dir}}' tailscale.com/cmd/tailscaled)" tailscaled.service
}

# Programs with a Kubernetes client are large and mostly idle, so only the standard library is optimised.
build_unoptimised() { GOGC=400 go build -mod=mod -gcflags='all=-N -l -dwarf=false' -gcflags=std=-dwarf=false -ldflags=-s "$@"; }

module_directory() { go list -m -f '{{.Dir}}' "$1"; }

# A tar archive of the controller, the speaker, and the manifest that hacluster pins.
build_metallb() {
    go mod init lab
    go get -tool go.universe.tf/metallb/{controller,speaker}@v0.16.1
    build_unoptimised -o . go.universe.tf/metallb/{controller,speaker}
    tar -cf program controller speaker -C "$(module_directory go.universe.tf/metallb)/config/manifests" metallb-native.yaml
}

build_crictl() {
    go mod init lab
    go get -tool sigs.k8s.io/cri-tools/cmd/crictl@v1.34.0
    build_unoptimised -o program sigs.k8s.io/cri-tools/cmd/crictl
}

build_coredns() {
    go mod init lab
    go get github.com/coredns/coredns/coremain@v1.15.0
    build_unoptimised -o program .
}

# A tar archive of the program and its manifests.
build_metrics_server() {
    local module=sigs.k8s.io/metrics-server
    go mod init lab
    go get -tool $module/cmd/metrics-server@v0.8.1
    build_unoptimised -o . $module/cmd/metrics-server
    tar -cf program metrics-server -C "$(module_directory $module)/manifests" base
}

# A tar archive of the controllers and their resource definitions.
build_cert_manager() {
    local module=github.com/cert-manager/cert-manager
    go mod init lab
    go get $module/pkg/controller@v1.21.1
    build_unoptimised -o controller .
    tar -cf program controller -C "$(module_directory $module)/deploy" crds
}

# A tar archive of cloudflared 2026.10.2 and the stand-in for the edge. `go get` ignores the module's own replacements.
build_cloudflared() {
    local package=github.com/cloudflare/cloudflared/cmd/cloudflared
    export GOTOOLCHAIN=go1.27.3
    go mod init lab
    go mod edit -replace github.com/urfave/cli/v2=github.com/ipostelnik/cli/v2@v2.3.1-0.20210324024421-b6ea8234fe3d \
        -replace github.com/quic-go/quic-go=github.com/chungthuang/quic-go@v0.45.1-0.20260529212404-a9fddf436fc4
    go get -tool $package@v0.0.0-20261020083048-002a5ccaf75a
    build_unoptimised -o cloudflared $package
    build_unoptimised -o edge .
    tar -cf program cloudflared edge
}

GO_PROGRAMS='cert-manager cloudflared coredns crictl flannel-address jaeger metallb metrics-server otelcol pgx tailscale victoria-logs'

# ensure_program NAME: prints the path of the program, and builds it first if necessary.
ensure_program() {
    local recipe=build_${1//-/_} path one sources work=$IMAGES/program-building
    [[ " $GO_PROGRAMS " == *" $1 "* ]] || die "lab program: unknown program $1"
    mapfile -t sources < <(compgen -G "$LAB/$1/*.go")
    path=$IMAGES/program-$1-$(declare -f "$recipe" | cat - "${sources[@]}" | sha256sum | cut -c1-16)
    mkdir -p "$IMAGES"
    exec {one}>"$IMAGES/program.lock"
    flock "$one"
    if [[ ! -e $path ]]; then
        command -v go >/dev/null || die "cannot build $1: go is not in PATH; install Go 1.27 or later and run the drill again"
        note "building $1 ..."
        rm -rf --one-file-system "$work" "$IMAGES/program-$1"-*
        mkdir "$work"
        ((${#sources[@]} == 0)) || cp "${sources[@]}" "$work"
        (cd "$work" && CGO_ENABLED=0 "$recipe") </dev/null >&2
        mv "$work/program" "$path"
        rm -rf --one-file-system "$work"
    fi
    exec {one}>&-
    say "$path"
}
