# shellcheck shell=bash
# Supplies the servers and extensions that Debian 13 lacks. `download` fills the cache, outside the lab's network.
SUPPLY=${HACLUSTER_LAB_IMAGES:-$HACLUSTER_LAB_CACHE}/upgrade
OLD_EXTENSIONS=(postgresql-15-cron postgresql-15-postgis-3 postgresql-15-postgis-3-scripts)
NEW_EXTENSIONS=("${OLD_EXTENSIONS[@]/15/17}")

download() {
    mkdir -p "$SUPPLY"
    # The programs contain their prefix, which must be the same on the nodes.
    # shellcheck disable=SC2016,SC2154 # the inner shell expands its arguments, and scenario.sh sets `here`
    unshare -m sh -c 'mount --bind "$0" /mnt && "$@"' "$SUPPLY" "$here/../../../program" /mnt/18 postgresql 18.6 \
        e764d45ed304b00810b66aed3dda1cabfe81e724455ad91217fcb83fc3f9f5c5
    lab packages "${NEW_EXTENSIONS[@]}"
    [[ ! -d $SUPPLY/15 ]] || return 0
    mkdir -p apt/lists/partial
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $(lab mirror) bookworm main" >apt/sources.list
    local apt=(apt-get -qq -o "Dir::Etc::SourceList=$PWD/apt/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$PWD/apt/lists")
    apt+=(-o "Dir::Cache=$PWD/apt" -o APT::Sandbox::User=root)
    "${apt[@]}" update
    "${apt[@]}" download "${OLD_EXTENSIONS[@]}"
    for package in ./*.deb; do dpkg-deb -x "$package" "$SUPPLY/15.new"; done
    mv "$SUPPLY/15.new" "$SUPPLY/15"
}

# register_packages NODE NAME...: installs empty stand-ins for the packages whose files come from the cache.
register_packages() {
    # shellcheck disable=SC2016 # the node expands the script
    lab enter "$1" sh -ec 'cd /tmp; mkdir -p empty/DEBIAN; for name; do
        printf "Package: %s\nVersion: 1\nArchitecture: all\nMaintainer: lab\nDescription: stand-in\n" $name >empty/DEBIAN/control
        dpkg-deb -b empty && dpkg -i empty.deb; done' sh "${@:2}" >/dev/null
}

# Debian 12's builds run with the libraries of Debian 13.
supply_old_extensions() {
    tar -C "$SUPPLY/15" -c usr/{lib,share}/postgresql | lab enter "$1" tar -xC /
    lab enter "$1" sh -ec 'DEBIAN_FRONTEND=noninteractive apt-get install -qqy libgeos-c1t64 libproj25 libprotobuf-c1 libjson-c5
        ln -sf postgis-3.control /usr/share/postgresql/15/extension/postgis.control' >/dev/null
    register_packages "$1" "${OLD_EXTENSIONS[@]}"
}

# Unlike Debian's builds, that of conda-forge looks for sockets in /tmp and does not notify systemd.
supply_postgres_18() {
    tar -C "$SUPPLY" -c 18/{bin,lib,share,ssl} | lab enter "$1" tar -xC /mnt
    lab enter "$1" sh -e <<'END'
mkdir -p /usr/lib/postgresql/18/bin /etc/systemd/system/hacluster-upgrade.service.d
ln -s /mnt/18/share /usr/share/postgresql/18
cd /usr/lib/postgresql/18/bin
ln -s /mnt/18/bin/pg_* /mnt/18/bin/initdb /mnt/18/bin/postgres .
for client in psql vacuumdb pg_dump pg_dumpall pg_isready; do
    rm -f $client
    printf '#!/bin/sh\nPGHOST=${PGHOST:-/var/run/postgresql} exec /mnt/18/bin/%s "$@"\n' $client >$client
    chmod 0755 $client
done
printf '%s\n' '[Service]' 'Type=exec' \
    'ExecStartPost=sh -c "until /mnt/18/bin/pg_isready -qh /run/postgresql -p 5452; do kill -0 $MAINPID || exit; sleep 0.1; done"' \
    >/etc/systemd/system/hacluster-upgrade.service.d/lab.conf
systemctl daemon-reload
END
    register_packages "$1" postgresql-18 postgresql-client-18
}
