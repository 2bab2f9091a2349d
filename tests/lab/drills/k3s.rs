//! Drills that run K3s and a sample application on three hosts.
//!
//! Without artifacts, the drill for servers uses the K3s stand-in with real kubelets.

use std::collections::BTreeSet;
use std::time::Instant;

use crate::artifacts::Artifact;
use crate::bucket::S3Server;
use crate::command::{POLL_INTERVAL, Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::kubernetes;
use crate::lab::{NODES, repository_root, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "k3s",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Kubernetes,
        modifies_hosts: true,
        expected: "three servers survive a power cut, an empty disk and an upgrade, return from an encrypted snapshot in S3, and are removed",
        run: check_server_lifecycle,
    },
    Drill {
        name: "k3s-agents",
        cases: &[],
        tier: Tier::Artifacts,
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "two agents join a server, run its pods, come back from a power cut, and are upgraded after it",
        run: check_agent_lifecycle,
    },
];

/// The application's images, which are preloaded because the lab cannot reach a registry.
const IMAGES: [&str; 1] = ["docker.io/library/busybox:1.36"];

pub(super) fn write_k3s_inventory(stage: &Stage, version: &str) -> Result {
    let text = read(&repository_root().join("inventories/lab-k3s.toml"))?;
    let text = text.replace("~/.cache/hacluster-lab", &stage.lab.cache.to_string_lossy());
    stage.workdir.write("cluster.toml", &text.replace("v1.36.6+k3s1", version)).map(drop)
}

/// Waits until all three nodes are healthy and every pod responds to a client on the LAN, and
/// returns the seconds that this took. Also checks that a pod reaches the service.
pub(super) fn wait_until_serving(stage: &Stage) -> Result<f64> {
    let start = Instant::now();
    wait_for("K3s is healthy", seconds(180), seconds(1), || {
        stage.workdir.hacluster(&stage.lab, seconds(30), &["status"]).run()?.ok()
    })?;
    let mut responses = BTreeSet::new();
    wait_for("every pod answers", seconds(180), POLL_INTERVAL, || {
        let request = ["curl", "-sS", "--fail", "--max-time", "2", "http://192.168.15.101:30080/"];
        responses.insert(stage.lab.in_network(seconds(5), &request).run()?.ok()?.stdout);
        ensure!(responses.len() == NODES.len(), "heard {responses:?}");
        Ok(())
    })?;
    let took = start.elapsed().as_secs_f64();
    stage.lab.sh("node1", WAIT_FOR_NODES)?;
    wait_for("a pod reaches the service", seconds(120), seconds(1), || {
        stage.lab.sh("node1", FETCH_BY_SERVICE_NAME)
    })?;
    Ok(took)
}

const WAIT_FOR_NODES: &str =
    "kubectl wait --for=condition=Ready --timeout=50s node/node1 node/node2 node/node3";
const FETCH_BY_SERVICE_NAME: &str =
    "kubectl exec deployment/web -- wget -T 3 -qO- http://web.default.svc.cluster.local";

/// Checks that CoreDNS has running pods on two nodes.
pub(super) fn check_dns_pods(stage: &Stage) -> Result {
    let print_nodes = "kubectl -n kube-system get pods -l k8s-app=kube-dns \
        --field-selector status.phase=Running -o jsonpath={..nodeName}";
    wait_for("CoreDNS on two nodes", seconds(60), seconds(2), || {
        let nodes = stage.lab.sh("node1", print_nodes)?;
        ensure!(nodes.split_whitespace().collect::<BTreeSet<_>>().len() == 2, "CoreDNS runs on: {nodes}");
        Ok(())
    })
}

/// Destroys the cluster and checks that no K3s process, network interface or mount remains.
fn destroy_and_check(stage: &mut Stage) -> Result {
    stage.expect(0, &["destroy", "--confirm", "kube"])?;
    let script =
        "pgrep -af 'containerd|^/pause' || ls -d /sys/class/net/cni0 || grep ' /run/k3s/' /proc/mounts || :";
    let leftovers = stage.lab.on_all(&NODES, script)?.concat();
    ensure!(leftovers.trim().is_empty(), "left of K3s: {leftovers}");
    Ok(())
}

/// Checks that the snapshots reach the bucket only encrypted, and that `apply` fails if the bucket rejects them.
fn check_snapshot_upload(stage: &mut Stage) -> Result {
    S3Server::create_bucket(stage, "cold")?;
    let table = "[s3]\nenabled  = false\nendpoint = \"s3.example.org\"\nbucket = \"cold\"\n\n[k3s]\n";
    stage.workdir.edit("[k3s]\n", table)?;
    S3Server::add_to_inventory(stage)?;
    S3Server::declare_ca(stage)?;
    S3Server::set_credentials(stage, false)?;
    let refused = stage.expect(1, &["apply", "--auto-approve"])?;
    ensure!(refused.combined().contains("cannot open the repository"), "{}", refused.describe());
    S3Server::set_credentials(stage, true)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect(0, &["data", "test", "kubernetes"])?;
    let search =
        stage.workdir.shell(&stage.lab, seconds(60), "grep -rlF /registry/configmaps bucket/data")?.run()?;
    ensure!(search.stdout.is_empty(), "the bucket has a plain snapshot: {}", search.describe());
    check_all_servers_wiped(stage)
}

/// Runs the first quoted command in `output` that starts with `start`, and returns its output.
fn follow_hint(stage: &mut Stage, output: &str, start: &str) -> Result<String> {
    let text = output.split_whitespace().collect::<Vec<_>>().join(" ");
    let command =
        text.split('`').find(|part| part.starts_with(start)).ok_or(format!("no `{start}`: {text}"))?;
    Ok(stage
        .expect(0, &command.split(' ').skip(1).chain(["--confirm", "kube"]).collect::<Vec<_>>())?
        .combined())
}

/// Checks that an empty cluster is refused while the bucket has snapshots, and that the printed commands restore them.
fn check_all_servers_wiped(stage: &mut Stage) -> Result {
    stage.lab.control(&[&["reset"][..], &NODES].concat())?;
    let refused = stage.expect(1, &["apply", "--auto-approve"])?.combined();
    let fetched = follow_hint(stage, &refused, "hacluster data restore")?;
    follow_hint(stage, &fetched, "hacluster k3s-snapshot restore")?;
    let proof = stage.lab.sh("node1", "kubectl get configmap proof -o jsonpath={.data.a}")?;
    ensure!(proof.trim() == "b", "the restored cluster has '{proof}'");
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged().map(drop)
}

pub fn install_kubernetes(stage: &mut Stage) -> Result {
    let servers = kubernetes::servers(stage)?;
    kubernetes::write_playbook(stage, &servers, &IMAGES)?;
    stage.workdir.write("playbooks/web.toml", include_str!("k3s_web.toml"))?;
    write_k3s_inventory(stage, &servers[0].version)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    wait_until_serving(stage)?;
    check_dns_pods(stage)
}

fn check_server_lifecycle(stage: &mut Stage) -> Result<String> {
    let servers = kubernetes::servers(stage)?;
    stage.lab.sh("node2", "kubectl create configmap proof --from-literal=a=b")?;

    stage.lab.control(&[&["kill"][..], &NODES].concat())?;
    stage.lab.control(&[&["boot"][..], &NODES].concat())?;
    let recovery_secs = wait_until_serving(stage)?;

    // The first host in the inventory must rejoin after a reset, not bootstrap a second cluster.
    stage.lab.control(&["reset", "node1"])?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    wait_until_serving(stage)?;
    let proof = stage.lab.sh("node1", "kubectl get configmap proof -o jsonpath={.data.a}")?;
    ensure!(proof.trim() == "b", "node1 has another cluster: '{proof}'");

    // The stand-in runs the same Kubernetes under every version number.
    let print_version =
        if kubernetes::is_mock(&servers) { "readlink /usr/local/bin/k3s" } else { "kubectl version -o json" };
    let mut upgraded = String::new();
    for (older, newer) in servers.iter().zip(&servers[1..]) {
        stage.workdir.edit(&older.version, &newer.version)?;
        let rolled = stage.expect(0, &["apply", "--auto-approve", "-v"])?;
        let output = stage.lab.sh("node1", print_version)?;
        ensure!(output.contains(&newer.version), "node1 does not run {}: {output}", newer.version);
        let snapshots =
            stage.lab.on_all(&NODES, "ls /var/lib/rancher/k3s/server/db/snapshots || true")?.concat();
        ensure!(snapshots.contains("before-v1"), "no snapshot was taken first: {snapshots}");
        wait_until_serving(stage)?;
        upgraded = format!("; {} in {:.0} s", newer.version, rolled.took.as_secs_f64());
    }
    check_dns_pods(stage)?;
    let _bucket = S3Server::start(stage)?;
    check_snapshot_upload(stage)?;
    wait_until_serving(stage)?;
    destroy_and_check(stage)?;
    Ok(format!(
        "{}: healthy {recovery_secs:.0} s after a power cut{upgraded}",
        kubernetes::version_label(&servers)
    ))
}

fn check_agent_lifecycle(stage: &mut Stage) -> Result<String> {
    let servers = Artifact::all_named("k3s")?;
    kubernetes::write_playbook(stage, &servers, &IMAGES)?;
    stage.workdir.write("playbooks/web.toml", include_str!("k3s_web.toml"))?;
    write_agent_inventory(stage, &servers[0].version)?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    wait_until_serving(stage)?;
    let etcd_nodes = stage.lab.sh("node1", "kubectl get node -l node-role.kubernetes.io/etcd -o name")?;
    ensure!(etcd_nodes.trim() == "node/node1", "these have a vote: {etcd_nodes}");
    stage.lab.control(&[&["kill"][..], &NODES].concat())?;
    stage.lab.control(&[&["boot"][..], &NODES].concat())?;
    let recovery_secs = wait_until_serving(stage)?;
    for newer in &servers[1..] {
        write_agent_inventory(stage, &newer.version)?;
        let rolled = stage.expect(0, &["apply", "--auto-approve"])?.combined();
        let position_of = |unit: &str| rolled.find(&format!("/unit:{unit}.service: changed"));
        ensure!(
            position_of("k3s").is_some() && position_of("k3s") < position_of("k3s-agent"),
            "agents were not last: {rolled}"
        );
        let versions = "kubectl get node -o 'jsonpath={.items[*].status.nodeInfo.kubeletVersion}'";
        wait_for("all nodes run the newer one", seconds(60), seconds(1), || {
            let node_versions = stage.lab.sh("node1", versions)?;
            ensure!(
                node_versions.split(' ').all(|version| version.trim() == newer.version),
                "nodes run {node_versions}"
            );
            Ok(())
        })?;
        wait_until_serving(stage)?;
    }
    Ok(format!(
        "applied in {:.0} s; healthy {recovery_secs:.0} s after a power cut",
        applied.took.as_secs_f64()
    ))
}

/// Writes an inventory in which every node except the first is a K3s agent.
fn write_agent_inventory(stage: &Stage, version: &str) -> Result {
    write_k3s_inventory(stage, version)?;
    NODES[1..].iter().try_for_each(|agent| {
        let name = format!("name    = \"{agent}\"\n");
        stage.workdir.edit(&name, &format!("{name}roles   = [\"k3s_agent\"]\n"))
    })
}
