# shellcheck shell=bash
# Builds and operates third-party applications. SUPPLY is the directory that `supply` prints. The NAS is not a member:
# its Docker daemon is the engine of "this machine", and it runs the registry. Arguments select the phases.
HERE=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$HERE/../scenario_helpers.sh"
export HACLUSTER_FILE=apps.toml DOCKER_HOST
DOCKER_HOST=unix://$(lab root nas)/docker.sock
REGISTRY=192.168.15.50:5000

on() { env -u DOCKER_HOST lab enter "$1" sh -ec "$2"; }
edit() { grep -qF -e "$2" "$1" && sed -i "s|$2|$3|" "$1"; }
get() { curl -qfsS -m 30 --cacert ca.crt --connect-to ::192.168.15.100: "https://$1.example.org$2" "${@:3}"; }
serves() { [[ $(get "$1" "$2") == "$3" ]] || { echo "$1$2 does not return $3" >&2 && return 1; }; }
gitea() { hacluster app exec git -- gitea --work-path /data --config /data/app.ini "$@"; }
images() { on "$1" "docker image ls --quiet localhost/hacluster/$2" | wc -l; }

# under_load PATTERN COMMAND...: requires that every request during the command succeeds, unless it matches the pattern.
under_load() {
    local load status=0
    rm -f stop-load requests.log
    /usr/bin/python3 "$HERE/load.py" &
    load=$!
    trap 'touch stop-load' EXIT
    sleep 2
    "${@:2}"
    sleep 2
    touch stop-load && wait "$load"
    echo "$2: $(sed '/ ok$/d' requests.log | wc -l) of $(wc -l <requests.log) requests failed" | tee -a results.log >&2
    for name in git shop chat; do grep -q " $name ok" requests.log; done
    grep -v ' ok$' requests.log | grep -Ev "$1" >&2 || status=$?
    ((status == 1))
}

prepare() {
    # A host's disk, with its images, can count as its memory.
    lab memory 4096
    # This machine sees the host's disk, but not its /run.
    on nas 'mkdir -p /etc/systemd/system/docker.socket.d
        printf "[Socket]\nListenStream=/docker.sock\n" >/etc/systemd/system/docker.socket.d/lab.conf'
    on nas 'DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends docker.io docker-cli >/dev/null'
    eventually docker version
    docker import - lab/base:1 <"$SUPPLY/base.tar"
    cp -r "$HERE"/sources/* . && cp "$SUPPLY/gitea" git/
    { sed '/^address = "192.168.15.103"/q; /^hardened/d' cluster.toml && cat "$HERE/cluster.toml"; } >apps.toml
    hacluster secrets init
    printf 'a key of the site' | hacluster secrets set django
    prints 0 'load localhost/hacluster/shop:' hacluster plan --no-diff --verbose
    [[ -z $(docker image ls --quiet 'localhost/hacluster/*') ]]
}

install() {
    apply
    on node1 'cat /etc/hacluster/pki/ca.crt' >ca.crt
    eventually serves shop / one
    serves shop /task one
    serves chat / hello
    is_converged
}

containers() {
    local text
    text=$(hacluster app exec chat -- printenv TEXT RELEASE)
    # shellcheck disable=SC2016 # the text must arrive as it is
    [[ $text == '$$ ${HOME} {{ .Name }}'$'\nsecond line\n1.10' ]]
    [[ $(echo input | hacluster app exec chat -- cat) == input ]]
    [[ $(echo input | hacluster app run shop -- cat) == input ]]
    prints 0 /dev/pts/ script -qec 'hacluster app exec chat -- tty' /dev/null
    prints 7 '' hacluster app exec chat -- sh -c 'exit 7'
    prints 0 'app exec chat' hacluster exec --app chat -- true <<<input
    prints 0 nobody hacluster app exec chat -- id -un
    prints 0 docker-init hacluster app exec chat -- cat /proc/1/comm
    prints 0 $'NoNewPrivs:\t1' hacluster app exec chat -- cat /proc/self/status
    prints 1 'Read-only file system' hacluster app exec chat -- touch /shared/file
    prints 1 '' hacluster app exec chat -- printenv REDIS_URL
    prints 1 'pg_hba.conf rejects' hacluster app run shop -- python3 -c \
        'import os, psycopg; psycopg.connect(os.environ["DATABASE_DIRECT_URL"], dbname="git")'
    prints 1 'no permissions' hacluster app run shop -- python3 -c \
        'import os, redis; redis.from_url(os.environ["REDIS_URL"]).select(2)'
    prints 0 'only redirects to' hacluster status
    prints 0 gunicorn hacluster app logs shop
    prints 0 https://git.example.org/ hacluster app list
    gitea admin user create --admin --username ada --password 'long enough' --email ada@example.org
    get git /api/v1/user/repos -u 'ada:long enough' --json '{"name": "notes", "auto_init": true, "readme": "Default"}' >/dev/null
}

release() {
    local plan sent
    echo 'not part of the image' >shop/notes.md
    is_converged
    edit shop/shop.py '"one"' '"two"'
    prints 3 '' hacluster drift-check
    plan=$(hacluster plan --no-diff --verbose)
    [[ $plan == *'+ command:migrate shop'* && $plan != *'release chat'* && $plan != *'release git'* ]]
    hacluster app deploy shop --auto-approve 2>&1 | tee release.log
    serves shop / two
    serves shop /task two
    sent=$(tr -s ' \n' ' ' <release.log | grep -o '([0-9]* KiB)' | tr -dc '0-9\n' | sort -n | tail -n 1)
    echo "a changed line sent $sent KiB" | tee -a results.log
    ((sent * 1024 * 20 < $(stat -c %s "$SUPPLY/base.tar")))
    echo 'ENV RELEASE=2' | tee -a git/Dockerfile >>chat/Dockerfile
    apply
    hacluster app restart chat
}

bad_releases() {
    cp shop/shop.py good.py
    edit shop/shop.py 'cache.set(' 'cache.missing('
    prints 1 'keeps running' hacluster app deploy shop --auto-approve
    prints 0 failed hacluster app releases shop
    prints 0 'cache.set(' hacluster app exec tasks -- cat shop.py
    cp good.py shop/shop.py
    echo 'RUN echo no such package && false' >>shop/Dockerfile
    prints 1 'no such package' apply
    sed -i '$d' shop/Dockerfile
    mv chat/Dockerfile Dockerfile
    prints 1 'has no Dockerfile' apply
    tar -C chat -c . | docker import --platform linux/s390x - lab/foreign:1
    printf '%s\n' 'FROM --platform=linux/s390x lab/foreign:1' 'CMD ["x"]' >chat/Dockerfile
    prints 1 s390x apply
    mv Dockerfile chat/Dockerfile
    apply
    serves shop / two
    [[ $(images node1 shop) == 2 && $(images node2 shop) == 2 ]]
}

rollback() {
    hacluster app rollback shop --auto-approve
    serves shop / one
    serves shop /task one
    [[ $(grep -c '^image .*localhost/hacluster/shop' apps.toml) == 2 ]]
    hacluster app deploy shop --auto-approve
    serves shop / two
    prints 1 '' grep ^image apps.toml
}

rotation() {
    hacluster secrets rotate postgres-git postgres-shop
    apply
    serves shop /task two
}

reboot() {
    lab off node2 && lab boot node2
    eventually hacluster status
}

# Only PostgreSQL fails, because node1 also runs the only Redis and the only worker. That worker's connection must not hang.
failover() {
    on node1 'ip address | grep -q 192.168.15.200' || hacluster switchover node1 --auto-approve
    eventually hacluster status
    eventually serves shop /task two
    on node1 'systemctl kill --signal=KILL patroni; systemctl stop patroni'
    eventually serves shop / two
    on node1 'systemctl start patroni'
    eventually hacluster status
    eventually serves shop /task two
}

volume_restore() {
    hacluster data backup app-git
    hacluster app exec git -- rm -r /data/data/gitea-repositories/ada
    prints 22 '' get git /ada/notes/raw/branch/main/README.md
    hacluster data restore app-git --confirm cold
    eventually prints 0 '# notes' get git /ada/notes/raw/branch/main/README.md
}

hang() {
    on node2 'pkill -STOP -x websocketd'
    eventually on node2 'journalctl -u "app-chat@*" | grep -q "failed liveness checks"'
    eventually on node2 'hacluster-app is-healthy chat'
}

# The new node gets the running build from a peer, and then builds the next one itself.
new_node() {
    sed -i '/^name *= "chat"/,$s/^hosts .*/build_on   = "node3"/' apps.toml
    prints 0 'from node1 to node3' apply
    # shellcheck disable=SC2016 # the node expands it
    [[ $(for node in node1 node3; do on "$node" 'docker inspect -f "{{.Image}}" $(docker ps -qf name=app-chat)'; done | uniq | wc -l) == 1 ]]
    on node3 "docker tag \$(docker image ls -q localhost/hacluster/chat | head -n 1) lab/base:1"
    printf '%s\n' 'FROM lab/base:1' 'RUN --mount=type=tmpfs,target=/mnt echo again >/www/index.html' >chat/Dockerfile
    prints 0 'from node3 to node1' apply
    serves chat / again
}

# push TEXT: points the tag `main` at an image with that text.
push() {
    printf '%s\n' 'FROM scratch' 'COPY busybox /' "ENV TEXT=$1" 'CMD ["/busybox", "sleep", "infinity"]' >tiny/Dockerfile
    docker build --quiet --tag "$REGISTRY/tiny:main" tiny && docker push --quiet "$REGISTRY/tiny:main"
}
has_text() { prints 0 "TEXT=$2" hacluster app exec tiny --on "$1" -- /busybox env; }

moved_tag() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=registry \
        -addext subjectAltName=IP:192.168.15.50 -keyout registry.key -out registry.crt
    cat registry.crt registry.key | on nas 'cat >/etc/lab-registry.pem'
    on nas "mkdir -p /etc/docker/certs.d/$REGISTRY && cat >/etc/docker/certs.d/$REGISTRY/ca.crt" <registry.crt
    lab enter nas env PASSWORD=lab-push-password sh -s <"$HERE/../../private_registry.sh"
    on nas 'apt-get -qq install busybox-static >/dev/null'
    mkdir -p tiny && cp "$(lab root nas)/usr/bin/busybox" tiny/
    eventually docker login -u lab --password-stdin "$REGISTRY" <<<lab-push-password
    push first
    printf lab-push-password | hacluster secrets set registry
    printf '%s\n' '[docker.registry_ca]' "'$REGISTRY' = '''$(<registry.crt)'''" '[[app]]' 'name = "tiny"' \
        "image = \"$REGISTRY/tiny:main\"" 'worker = true' 'isolated = true' 'stop_first = true' 'stop_timeout = 1' \
        'registry_username = "lab"' 'registry_password = "secret://registry"' 'hosts = ["node1"]' >>apps.toml
    apply
    push second
    prints 0 'has moved to sha256:' hacluster plan --detailed-exitcode
    sed -i '$s/.*/hosts = ["node1", "node2"]/' apps.toml
    apply
    has_text node2 first
    hacluster app deploy tiny --auto-approve
    has_text node1 second
    has_text node2 second
}

converged() {
    is_converged
    prints 0 '' hacluster drift-check
}

milliseconds() {
    local start=${EPOCHREALTIME/./}
    "$@" >>benchmark.log 2>&1
    echo $(((${EPOCHREALTIME/./} - start) / 1000))
}

save_and_load() {
    docker build --quiet --tag lab/baseline shop
    docker save lab/baseline | hacluster ssh node1 docker load &
    docker save lab/baseline | hacluster ssh node2 docker load
    wait $!
}

# Not a default phase. Times the build and delivery of a changed line to two nodes, in three alternating rounds.
benchmark() {
    local round own baseline
    for round in 1 2 3; do
        echo "# $round $RANDOM" >>shop/shop.py
        own=$(milliseconds hacluster apply --auto-approve --no-diff --target '*/command:load * for shop')
        echo "# $round $RANDOM" >>shop/shop.py
        baseline=$(milliseconds save_and_load)
        echo "hacluster: $own ms, docker save and load: $baseline ms" | tee -a results.log
    done
}

release_under_load() { under_load '^$' release; }
bad_releases_under_load() { under_load '^$' bad_releases; }
rollback_under_load() { under_load '^$' rollback; }
rotation_under_load() { under_load '^$' rotation; }
reboot_under_load() { under_load '^$' reboot; }
failover_under_load() { under_load ' (git|shop) ' failover; }
# The restore stops the only container of Gitea.
volume_restore_under_load() { under_load ' git ' volume_restore; }

(($#)) || set -- prepare install containers {release,bad_releases,rollback,rotation,reboot,failover,volume_restore}_under_load \
    hang new_node moved_tag converged
run_phases "$@"
paste -sd ';' results.log
