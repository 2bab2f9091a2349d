# The speed baseline: a minimal read-only script that checks in one pass whether a
# lab host matches inventories/lab.toml.
# shellcheck shell=sh
LC_ALL=C
export LC_ALL
uname -n
files='/etc/hosts /etc/security/limits.d/60-hacluster.conf /etc/chrony/conf.d/hacluster.conf
/etc/default/chrony /etc/systemd/system/chrony.service.d/hacluster.conf
/etc/hacluster/pki/ca.crt /etc/hacluster/pki/client.crt /etc/hacluster/pki/client.key
/etc/hacluster/pki/etcd.crt /etc/hacluster/pki/etcd.key /etc/hacluster/etcd-*.env
/etc/systemd/system/etcd-patroni@.service /etc/systemd/system/patroni.service.d/hacluster.conf
/etc/postgresql-common/createcluster.d/hac.conf /etc/patroni/config.yml
/etc/patroni/tls/ca.crt /etc/patroni/tls/patroni.crt /etc/patroni/tls/patroni.key
/etc/patroni/tls/pg.crt /etc/patroni/tls/pg.key
/usr/local/libexec/hacluster/pg-primary /etc/keepalived/keepalived.conf'
# shellcheck disable=SC2086 # a list of paths
{
    stat -c '%a %U %G %n' $files /etc/hacluster /etc/hacluster/pki /etc/patroni /etc/patroni/tls \
        /var/lib/etcd-patroni /var/lib/etcd-patroni/* /var/lib/postgresql/17
    sha256sum $files
}
# shellcheck disable=SC2016 # dpkg-query expands these variables
dpkg-query -W -f '${Package} ${db:Status-Abbrev}\n' curl ca-certificates openssl chrony procps \
    iproute2 etcd-server etcd-client postgresql-17 postgresql-client-17 patroni python3-etcd keepalived
systemctl show -p Id,LoadState,ActiveState,UnitFileState,NeedDaemonReload \
    chrony etcd 'etcd-patroni@*' patroni keepalived
sysctl net.core.somaxconn net.ipv4.tcp_keepalive_time net.ipv4.tcp_keepalive_intvl \
    net.ipv4.tcp_keepalive_probes vm.swappiness vm.dirty_background_bytes vm.dirty_bytes
getent passwd keepalived_script
# Print the host's identity and free space.
cat /etc/os-release /proc/meminfo
df / /var/lib
date
# Print the holder of the database VIP, and whether the primary responds on it.
ip -o addr | grep 192.168.15.200
curl -s -o /dev/null -w '%{http_code}' --cacert /etc/patroni/tls/ca.crt https://192.168.15.200:8008/primary
# Check whether etcd runs with the settings in its file.
etcd=$(systemctl show -P MainPID 'etcd-patroni@*')
[ ! -e "/proc/$etcd/environ" ] || tr '\0' '\n' <"/proc/$etcd/environ"
curl -s --cacert /etc/patroni/tls/ca.crt https://127.0.0.1:8008/patroni \
    --next -s --cacert /etc/patroni/tls/ca.crt https://127.0.0.1:8008/cluster \
    --next -s --cacert /etc/patroni/tls/ca.crt https://127.0.0.1:8008/config \
    --next -s http://127.0.0.1:2481/health \
    --next -s --cacert /etc/hacluster/pki/ca.crt --cert /etc/hacluster/pki/client.crt \
    --key /etc/hacluster/pki/client.key -d '{}' https://127.0.0.1:2479/v3/cluster/member/list
# Check the lab's components other than PostgreSQL: SSH hardening, the firewall, DNS, Redis and
# TimescaleDB.
more=$(ls -d /etc/ssh/sshd_config.d/*.conf /etc/hacluster-firewall.nft /etc/dnsmasq.d/hacluster.conf \
    /etc/redis/* /etc/timescaledb/* /etc/hacluster/ingress/* /etc/sysctl.d/60-hacluster-* 2>/dev/null)
# shellcheck disable=SC2086 # a list of paths
stat -c '%a %U %G %n' $more && sha256sum $more
systemctl show -p Id,LoadState,ActiveState,UnitFileState,NeedDaemonReload ssh hacluster-firewall dnsmasq redis-server timescaledb
sshd -T
nft -s list table inet hacluster
chronyc -c -N sources
for key in /etc/hacluster/*/*.key /etc/patroni/tls/*.key /etc/redis/*.key /etc/timescaledb/*.key; do
    [ ! -e "$key" ] || { openssl pkey -in "$key" -pubout && openssl x509 -in "${key%.key}.crt" -noout -dates -pubkey; }
done
for port in 5432 5433; do
    [ ! -S /var/run/postgresql/.s.PGSQL.$port ] || runuser -u postgres -- psql -p $port -XAt \
        -c 'select name, setting, pending_restart from pg_settings' -c 'select * from pg_roles' -c 'select * from pg_database'
done
[ ! -e /etc/redis/redis.conf ] ||
    sed -n 's/^requirepass /auth /p; $a config get *' /etc/redis/redis.conf |
    redis-cli --tls --cacert /etc/hacluster/pki/ca.crt
[ -d /etc/rancher/k3s ] || exit 0
cd /var/lib/rancher/k3s/server/tls || exit 0
sha256sum ../token
stat -c '%a %U %G %n' /etc/rancher/k3s/* /var/lib/rancher/k3s/agent/images/* /usr/local/bin/k3s
sha256sum /etc/rancher/k3s/* /var/lib/rancher/k3s/agent/images/*.txt /etc/systemd/system/k3s*.service
systemctl show -p Id,LoadState,ActiveState,UnitFileState,NeedDaemonReload k3s k3s-pods
curl -s --cacert etcd/server-ca.crt --cert etcd/client.crt --key etcd/client.key -d '{}' \
    https://127.0.0.1:2382/v3/cluster/member/list
curl -s --cacert server-ca.crt --cert client-admin.crt --key client-admin.key https://127.0.0.1:6443/readyz
curl -s http://127.0.0.1:2381/metrics | grep -qx 'etcd_server_is_leader 1' || exit 0
# Print the applied manifests and the state of their objects.
kubectl -n kube-system get configmap -l app.kubernetes.io/managed-by=hacluster -o yaml
kubectl get -A --show-managed-fields -o json deployments,daemonsets,services,ingresses,configmaps,secrets
