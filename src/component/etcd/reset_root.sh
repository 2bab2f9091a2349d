# shellcheck shell=sh disable=SC2154
# Sets etcd's root password without the old one, after `secrets recover`.
# etcd takes the common name of a client certificate as the user name, but only over gRPC, so this
# needs etcdctl. A member accepts the certificate once it has restarted with the new CA.

# etcd_reset_root: resets the root password. Its inputs are the variables etcd_ca and
# etcd_reset_{certificate,key,password,endpoints}.
etcd_reset_root() (
    umask 077
    directory=$(mktemp -d "${HAC_TMP:-/run}/hacluster.XXXXXX") || exit 1
    trap 'rm -rf "$directory"' EXIT
    printf %s "$etcd_reset_certificate" >"$directory/root.crt"
    printf %s "$etcd_reset_key" >"$directory/root.key"
    for endpoint in $etcd_reset_endpoints; do
        printf '%s\n' "$etcd_reset_password" |
            env -i PATH="$PATH" etcdctl --endpoints="$endpoint" --cacert="$etcd_ca" \
                --cert="$directory/root.crt" --key="$directory/root.key" --command-timeout=5s \
                user passwd root --interactive=false >/dev/null 2>"$directory/error" && exit 0
    done
    echo "cannot reset etcd's root password, because no member trusts the new CA yet: $(tail -n 1 "$directory/error")" >&2
    exit 1
)
