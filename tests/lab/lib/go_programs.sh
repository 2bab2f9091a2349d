# Builds the programs that neither Debian nor conda-forge has, from their Go modules. They are cached like the
# hosts' image, under the hash of their recipe. Each recipe runs in an empty directory and writes the file `program`.
# shellcheck shell=bash

build_victoria_logs() {
    GOBIN=$PWD go install github.com/VictoriaMetrics/VictoriaLogs/app/victoria-logs@v1.52.2
    mv victoria-logs program
}

# ensure_program NAME: prints the path of the program, and builds it first if necessary.
ensure_program() {
    local recipe=build_${1//-/_} path one work=$IMAGES/program-building
    [[ " victoria-logs " == *" $1 "* ]] || die "lab program: unknown program $1"
    path=$IMAGES/program-$1-$(declare -f "$recipe" | sha256sum | cut -c1-16)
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
