#!/bin/sh
# Creates the images keeper:1 and keeper:2, which only sleep, and the external volume of the Compose project.
set -eu
DEBIAN_FRONTEND=noninteractive apt-get -qq install busybox-static </dev/null >/dev/null
cd "$(mktemp -d)"
install -D -t bin /usr/bin/busybox
install -d -o 1000 data
for name in sh sleep cat; do ln -s busybox "bin/$name"; done
for tag in 1 2; do
    tar -c . | docker import -c 'VOLUME /data' -c 'CMD ["sleep", "infinity"]' -c 'ENV PATH=/bin' - "keeper:$tag"
done
docker volume create shared
