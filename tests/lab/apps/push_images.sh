#!/bin/sh
# Builds the application's images from busybox, psql and /opt/app.sh, and uploads them to the registry on
# this host. Expects PASSWORD and REPOSITORIES in the environment. The tags differ only in VERSION.
set -eu
DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends busybox-static postgresql-client-17 curl </dev/null
cd "$(mktemp -d)"
psql=/usr/lib/postgresql/17/bin/psql
install -d -m 1777 root/tmp
install -D -t root/bin /usr/bin/busybox /opt/app.sh /opt/coolify.sh $psql
ldd $psql | grep -o '/[^ ]*' | xargs -I{} install -D {} root{}
for name in sh sleep hostname httpd mkdir ln tee touch env cat date wget; do ln -s busybox "root/bin/$name"; done
for name in serve worker migrate cleanup write read; do ln -s app.sh "root/bin/$name"; done
for name in docker-entrypoint.sh curl pg_isready redis-cli; do ln -s coolify.sh "root/bin/$name"; done
tar -C root -cf layer.tar .
gzip -1k layer.tar

request() { curl -qfsS --cacert /etc/lab-registry-ca.crt -u "lab:$PASSWORD" "$@"; }
digest() { echo "sha256:$(sha256sum <"$1" | cut -d' ' -f1)"; }
descriptor() { echo "{\"mediaType\": \"application/vnd.oci.image.$2\", \"digest\": \"$(digest "$1")\", \"size\": $(stat -c %s "$1")}"; }
upload() {
    location=$(request -X POST -w '%header{location}' "$api/blobs/uploads/")
    request -T "$1" "$location&digest=$(digest "$1")"
}

# push REPOSITORY COMMAND TAG...
push() {
    api=https://192.168.15.50:5000/v2/$1 command=$2
    shift 2
    upload layer.tar.gz
    for tag; do
        cat >config.json <<END
{"os": "linux", "architecture": "$(dpkg --print-architecture)", "rootfs": {"type": "layers", "diff_ids": ["$(digest layer.tar)"]},
 "config": {"Env": ["PATH=/bin", "VERSION=$tag"], "Cmd": ["$command"], "WorkingDir": "/"}}
END
        upload config.json
        request -X PUT -H 'Content-Type: application/vnd.oci.image.manifest.v1+json' --data-binary @- "$api/manifests/$tag" <<END
{"schemaVersion": 2, "config": $(descriptor config.json config.v1+json), "layers": [$(descriptor layer.tar.gz layer.v1.tar+gzip)]}
END
    done
}

for repository in $REPOSITORIES; do push "$repository" bin/serve 1.0 1.1 1.2 unhealthy crashing bad-migration; done
# Stand-ins for Coolify's images.
for image in coollabsio/coolify:4.3.10 coollabsio/coolify:4.3.11 coollabsio/coolify-realtime:1.0.17 library/postgres:15-alpine library/redis:7-alpine; do
    push "${image%:*}" docker-entrypoint.sh "${image#*:}"
done
