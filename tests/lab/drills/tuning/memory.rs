//! The drill that loads a 4 GiB node on which every service runs.

use super::small_cluster::{converge, ensure_mentions, query, roles, write_inventory};
use crate::command::{Result, ensure, wait_for};
use crate::drills::monitoring;
use crate::kubernetes;
use crate::lab::{NODES, seconds};
use crate::stage::Stage;

const FULL_STACK: &str = r#"tuning = "oltp"
[[postgres.user]]
name = "app"
[timescaledb]
[redis]
persistence = "cache"
tls = false
[pgbouncer]
[haproxy]
[node_exporter]
[postgres_exporter]
[monitoring]
hosts = ["node1"]
[backup]
host = "node3"
[k3s]
disable = ["servicelb", "traefik", "metrics-server", "local-storage"]
"#;

/// With cgroup v2, the top-level file includes the counts of all cgroups below it.
const COUNT_OOM_KILLS: &str = "{ cat /sys/fs/cgroup/memory.events || find /sys/fs/cgroup/memory -name memory.oom_control -exec cat {} +; } 2>/dev/null |
    awk '$1 == \"oom_kill\" { n += $2 } END { print n }'";
/// Prints the process IDs of the services. A restart removes a service's cgroup and its count of OOM kills.
const LIST_SERVICES: &str = "systemctl show -p MainPID patroni timescaledb redis-server k3s pgbouncer haproxy \
    'etcd-patroni@*' 'prometheus-*-exporter.service' hacluster-prometheus hacluster-alertmanager | sort; pgrep -f '^postgres: .* checkpointer'";

/// The series of the components that the monitoring drills do not install.
const SCRAPED: [&str; 3] = [
    r#"pg_up{job="timescaledb"} == 1"#,
    "hacluster_kubernetes_api_up == 1",
    "hacluster_kubernetes_node_ready == 1",
];

pub(super) fn check_full_stack(stage: &mut Stage) -> Result<String> {
    build_cluster(stage)?;
    ensure_mentions(&stage.expect(0, &["explain", "tuning"])?, "node1: 4096 MiB of memory")?;
    let services = stage.lab.sh("node1", LIST_SERVICES)?;
    let password = stage.secrets()?.value("redis")?.to_owned();
    let load = stage.lab.command(seconds(600), &["sh", "node1", include_str!("load.sh")]);
    let peak = load.stdin(password + "\n").run()?.ok()?.stdout;
    let kills = stage.lab.on_all(&NODES, COUNT_OOM_KILLS)?;
    ensure!(kills.iter().all(|count| count.trim() == "0"), "OOM kills on {NODES:?}: {kills:?}");
    ensure!(stage.lab.sh("node1", LIST_SERVICES)? == services, "a service on node1 restarted");
    let buffers = |host| query(stage, host, "postgres", "show shared_buffers");
    let (crowded, alone) = (buffers("node1")?, buffers("node2")?);
    ensure!(crowded != alone, "both members have {alone} of shared_buffers");
    wait_for("a healthy cluster", seconds(120), seconds(5), || stage.expect(0, &["status"]))?;
    SCRAPED.iter().try_for_each(|series| expect_series(stage, series))?;
    Ok(format!("no OOM kill; {}; shared_buffers {crowded} and {alone}", peak.trim()))
}

fn expect_series(stage: &Stage, query: &str) -> Result {
    let curl = "curl -q -K /etc/hacluster-monitoring/client.curl https://127.0.0.1:9090/api/v1/query";
    wait_for(query, seconds(120), seconds(5), || {
        let response = stage.lab.sh("node1", &format!("{curl} --data-urlencode 'query={query}'"))?;
        ensure!(response.contains("\"value\""), "{response}");
        Ok(())
    })
}

/// Creates the cluster, with the primary and the only K3s server on node1.
fn build_cluster(stage: &mut Stage) -> Result {
    stage.lab.control(&["memory", "4096"])?;
    monitoring::add_packages(stage)?;
    let servers = kubernetes::servers(stage)?;
    kubernetes::write_playbook(stage, &servers, &["docker.io/library/busybox:1.36"])?;
    if kubernetes::is_mock(&servers) {
        kubernetes::install_runtime(stage, "node1")?;
    }
    write_inventory(stage, &format!("{FULL_STACK}version = \"{}\"\n", servers[0].version))?;
    stage.workdir.edit("\"node2\"", "\"node2\"\nroles = [\"-k3s\"]")?;
    stage.workdir.edit("\"-keepalived\"", "\"-keepalived\", \"-k3s\"")?;
    converge(stage)?;
    if roles(stage)?.0 != "node1" {
        stage.expect(0, &["switchover", "node1"])?;
    }
    Ok(())
}
