# Builds the programs that neither Debian nor conda-forge has, from their Go modules. They are cached like the
# hosts' image, under the hash of their recipe. Each recipe runs in an empty directory and writes the file `program`.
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
    cp "$LAB/flannel/main.go" .
    go mod init lab
    go get github.com/flannel-io/flannel/pkg/ip@v0.28.4
    go build -o program .
}

build_otelcol() {
    cp "$LAB/otelcol/main.go" .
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
    cp "$LAB/tailscale/control.go" .
    go mod init lab
    go get -tool tailscale.com/cmd/tailscaled@v1.102.5
    go build -tags "$tags" -ldflags=-s -o tailscaled tailscale.com/cmd/tailscaled
    go build -tags "$tags" -ldflags=-s -mod=mod -o tailscale-control .
    tar -cf program tailscaled tailscale-control -C "$(go list -f '{{.Dir}}' tailscale.com/cmd/tailscaled)" tailscaled.service
}

# ensure_program NAME: prints the path of the program, and builds it first if necessary.
ensure_program() {
    local recipe=build_${1//-/_} path one work=$IMAGES/program-building
    [[ " victoria-logs jaeger flannel-address otelcol tailscale " == *" $1 "* ]] || die "lab program: unknown program $1"
    path=$IMAGES/program-$1-$({ declare -f "$recipe"; [[ $1 != otelcol ]] || cat "$LAB/otelcol/main.go"
        [[ $1 != flannel-address ]] || cat "$LAB/flannel/main.go"
        [[ $1 != tailscale ]] || cat "$LAB/tailscale/control.go"; } | sha256sum | cut -c1-16)
    mkdir -p "$IMAGES"
    exec {one}>"$IMAGES/program.lock"
    flock "$one"
    if [[ ! -e $path ]]; then
        command -v go >/dev/null || die "cannot build $1: go is not in PATH; install Go 1.26 or later and run the drill again"
        note "building $1 ..."
        rm -rf --one-file-system "$work" "$IMAGES/program-$1"-*
        mkdir "$work"
        (cd "$work" && CGO_ENABLED=0 "$recipe") </dev/null >&2
        mv "$work/program" "$path"
        rm -rf --one-file-system "$work"
    fi
    exec {one}>&-
    say "$path"
}
