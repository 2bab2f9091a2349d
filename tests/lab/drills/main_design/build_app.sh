#!/bin/sh
# Builds the root file system of the application in /srv/app, from busybox, psql, redis-cli and /opt/app.sh.
set -eu
DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends busybox-static postgresql-client-17 redis-tools </dev/null
install -d -m 1777 /srv/app/tmp
cd /srv/app
install -D -t bin /usr/bin/busybox /opt/app.sh
for program in /usr/lib/postgresql/17/bin/psql /usr/bin/redis-cli; do
    install -t bin $program
    ldd $program | grep -o '/[^ ]*' | xargs -I{} install -D {} .{}
done
for name in sh sleep hostname httpd mkdir tee touch env; do ln -s busybox bin/$name; done
for name in serve write count headers; do ln -s app.sh bin/$name; done
