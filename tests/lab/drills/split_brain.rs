//! Drill for an etcd split brain: both clusters must be reported, and no host may be changed.

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{address, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "split-brain",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "both named with their hosts, exit 1, nothing done",
    run: check_split_brain,
}];

const FILE: &str = "/etc/security/limits.d/60-hacluster.conf";

/// Stops Patroni on one host and bootstraps its etcd member as a separate cluster.
fn check_split_brain(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    let host = if cluster.leader("node1")? == "node3" { "node2" } else { "node3" };
    let original_id = cluster.identifiers("node1")?.0;
    stage.lab.sh(host, &separate_cluster_script(host))?;
    let query_cluster_id =
        "curl -sf --cacert /etc/hacluster/pki/ca.crt --cert /etc/hacluster/pki/client.crt \\
        --key /etc/hacluster/pki/client.key https://127.0.0.1:2479/v3/maintenance/status -d '{}' |
        sed -n 's/.*\"cluster_id\": *\"\\([0-9]*\\)\".*/\\1/p'";
    let foreign_id: u64 = wait_for("the other cluster", seconds(20), seconds(1), || {
        stage.lab.sh(host, query_cluster_id)?.trim().parse().map_err(|_| "no id yet".to_owned())
    })?;
    ensure!(foreign_id != original_id, "{host} is in the same cluster {original_id:x}");
    stage.lab.sh("node1", &format!("echo '# drill' >>{FILE}"))?;
    for args in [&["plan"][..], &["apply", "--auto-approve"], &["drift-check"]] {
        let output = stage.expect(1, args)?;
        let (foreign_cluster, original_cluster) =
            (format!("{foreign_id:x} on {host}"), format!("{original_id:x} on nas, node1, node"));
        let expected = [
            "2 separate etcd clusters are running (listed by cluster ID): ",
            &foreign_cluster,
            &original_cluster,
            "do not form a single cluster; nothing was changed",
        ];
        ensure!(
            expected.iter().all(|part| output.combined().contains(part)),
            "not reported: {}",
            output.describe()
        );
    }
    ensure!(stage.lab.sh("node1", &format!("grep -c drill {FILE}"))?.trim() == "1", "node1 was changed");
    ensure!(cluster.etcd_members("node1")?.len() == 5, "a vote was taken away");
    let current_id: u64 =
        stage.lab.sh(host, query_cluster_id)?.trim().parse().map_err(|_| "no id any more")?;
    ensure!(current_id == foreign_id, "{host} was changed");
    Ok(format!(
        "{host} in {foreign_id:x}, the others in {original_id:x}: reported by plan, apply and drift-check"
    ))
}

/// Returns the script that stops Patroni on `host` and bootstraps its etcd member as a separate cluster.
fn separate_cluster_script(host: &str) -> String {
    format!(
        "set -e
        systemctl stop patroni etcd-patroni@{host}
        mv /var/lib/etcd-patroni/{host}/member /var/tmp/member
        mkdir -p /run/hacluster
        printf '%s\\n' ETCD_INITIAL_CLUSTER={host}=https://{peer}:2480 ETCD_INITIAL_CLUSTER_STATE=new \\
            ETCD_INITIAL_CLUSTER_TOKEN=foreign ETCD_INITIAL_ADVERTISE_PEER_URLS=https://{peer}:2480 >/run/hacluster/etcd-{host}.initial
        systemctl start etcd-patroni@{host}",
        peer = address(host)
    )
}
