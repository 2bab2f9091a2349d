# shellcheck shell=bash
# An application and a Compose project, both with an image that declares VOLUME /data. Arguments select the phases.
# shellcheck source=tests/lab/drills/data_stores/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

MOUNTS='/data /pages /shared /uploads /notes /files'
in_wiki() { on "$1" "docker exec wiki-wiki-1 sh -ec '$2'"; }
write_wiki() { in_wiki "$1" "for mount in $MOUNTS; do echo $2 >\$mount/marker; done"; }
has_wiki() { [[ $(in_wiki "$1" "for mount in $MOUNTS; do cat \$mount/marker; done" | xargs) == "$2 $2 $2 $2 $2 $2" ]]; }
has_files() { [[ $(in_wiki "$1" '/greet; cat /notes/welcome' | xargs) == "$2" ]]; }
in_app() { hacluster exec --app shop -- sh -ec "$1"; }
has_app() { prints 0 "$1" in_app 'cat /data/marker'; }
place() { sed -i "s/^host = .*/host = \"$1\"/; s/^standby = .*/standby = \"$2\"/" data.toml; }

# Installs Docker, and builds the images on the nodes, so that the drill needs no registry.
prepare_nodes() {
    lab packages docker.io docker-cli docker-compose
    for node; do
        hacluster apply --auto-approve --no-diff --on "$node" --target docker
        lab enter "$node" sh -s <"$HERE/images.sh"
    done
}
wipe() { lab reset "$@" && prepare_nodes "$@"; }

install() {
    cp -r "$HERE/wiki" .
    write_inventory 2 <<END
[docker]
[firewall]
$(bucket_table)
[[compose]]
name = "wiki"
file = "wiki/compose.yaml"
host = "node1"
standby = "node2"
directories = ["/srv/wiki"]
[[app]]
name = "shop"
image = "keeper:1"
worker = true
stop_timeout = 1
hosts = ["node2"]
END
    init_secrets
    prepare_nodes node1 node2
    prints 1 'keeps data in its VOLUME /data' apply
    echo 'ephemeral_volumes = ["/data"]' >>data.toml
    apply
    is_converged
    prints 0 '/srv/media of compose-wiki' hacluster status
    has_files node1 'hello wiki welcome'
}

# A changed file reaches the container, unless it would replace the container's own changes.
files_changed() {
    sed -i s/hello/hi/ wiki/greet.sh
    echo TITLE=handbook >wiki/wiki.env
    echo revised >wiki/notes/welcome
    apply
    has_files node1 'hi handbook revised'
    in_wiki node1 'echo edited >/notes/welcome'
    is_converged
    echo again >wiki/notes/welcome
    prints 1 'was changed on this node' hacluster apply --auto-approve --on node1
    echo revised >wiki/notes/welcome
    apply
    has_files node1 'hi handbook edited'
    is_converged
}

volume_is_mapped() {
    in_app 'echo kept >/data/marker'
    edit '^ephemeral_volumes.*' 'volumes = { "/data" = "/srv/shop/data" }'
    apply
    has_app kept
    edit 'image = "keeper:1"' 'image = "keeper:2"'
    apply
    has_app kept
    edit /srv/shop/data /srv/shop/other
    prints 1 '/srv/shop/data on node2 is abandoned' apply
    edit /srv/shop/other /srv/shop/data
}

# A container that was created from the user's file alone has an anonymous volume.
anonymous_volume() {
    on node1 'cd /etc/hacluster/compose/wiki && docker compose down && rm /var/lib/hacluster-compose/wiki/volumes.json
        docker volume rm wiki_anonymous-wiki-data && docker compose up --detach'
    write_wiki node1 first
    on node1 'systemctl restart compose-wiki'
    has_wiki node1 first
}

planned_move() {
    on node1 'systemctl start compose-wiki.backup'
    write_wiki node1 second
    place node2 node1
    apply
    has_wiki node2 second
    has_files node2 'hi handbook edited'
    write_wiki node2 third
    place node1 node2
    apply
    has_wiki node1 third
    is_converged
}

host_wiped() {
    on node1 'systemctl start compose-wiki.backup'
    wipe node1
    on node2 'systemctl stop hacluster-compose.socket'
    prints 1 'may have a backup but does not respond' hacluster apply --auto-approve --on node1
    apply
    has_wiki node1 third
}

volume_lost() {
    on node1 'systemctl stop compose-wiki && docker volume rm wiki_pages'
    follow 'hacluster-compose restore' apply
    apply
    has_wiki node1 third
}

# A mount point stops the restore after it has emptied a directory.
interrupted_restore() {
    write_wiki node1 newer
    on node1 'mkdir /srv/wiki/busy && mount -t tmpfs tmpfs /srv/wiki/busy'
    # shellcheck disable=SC2016 # the node expands the command
    prints 1 busy on node1 'hacluster-compose restore wiki "$(ls /var/lib/hacluster-compose/wiki/*.tar.gz | tail -n 1)"'
    lab kill node1 && lab boot node1
    eventually has_wiki node1 third
}

host_lost() {
    eventually on node1 'systemctl start compose-wiki.backup'
    write_wiki node1 unsaved
    lab kill node1
    place node2 node1
    prints 1 '--allow-destroy accepts this' hacluster apply --auto-approve --on node2
    hacluster apply --auto-approve --on node2 --allow-destroy
    has_wiki node2 third
    write_wiki node2 fourth
    lab boot node1
    eventually on node1 'docker info'
    apply
    on node2 'systemctl restart compose-wiki'
    has_wiki node2 fourth
    is_converged
}

both_nodes_wiped() {
    echo '[data_backup]' >>data.toml
    apply
    is_converged
    hacluster data test
    eventually has_app kept
    wipe node1 node2
    follow 'data restore compose-wiki' apply
    follow 'data restore app-shop' apply
    apply
    has_files node2 'hi handbook edited'
    has_wiki node2 fourth
    eventually has_app kept
    is_converged
}

move_with_backups() {
    write_wiki node2 fifth
    place node1 node2
    apply
    has_wiki node1 fifth
    write_wiki node1 mistake
    in_app 'echo mistake >/data/marker'
    hacluster data restore compose-wiki --confirm cold
    hacluster data restore app-shop --confirm cold
    has_wiki node1 fifth
    eventually has_app kept
    eventually hacluster status
}

# Neither a migration nor a one-off container may write to a volume that has lost its data.
guarded_migration() {
    on node2 'systemctl stop app-shop && rm -r /srv/shop'
    prints 1 'has lost that data' on node2 'hacluster-app run shop -i true'
    edit '^worker = true' '&\nmigrate = ["sh", "-c", "echo >/data/migrated"]'
    prints 1 'has lost that data' apply
    on node2 'test ! -e /srv/shop'
    follow 'data restore app-shop' apply
    apply
    has_app kept
    in_app 'test -e /data/migrated'
}

(($#)) || set -- install files_changed volume_is_mapped anonymous_volume planned_move host_wiped volume_lost \
    interrupted_restore host_lost both_nodes_wiped move_with_backups guarded_migration
run_phases "$@"
echo "passed: ${HACLUSTER_LAB_PHASES:-$*}"
