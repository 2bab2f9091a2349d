//! Drills that run the real K3s and a sample application on three hosts.

use std::collections::BTreeSet;
use std::time::Instant;

use crate::artifacts::Program;
use crate::command::{Result, ensure, wait_for};
use crate::kubernetes;
use crate::lab::{NODES, root, seconds};
use crate::product::read;
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "k3s",
        cases: &[],
        tier: Tier::Artifacts,
        ground: Ground::Carriers,
        disturbs: true,
        expected: "three servers and their pods come up, and back from a power cut and an empty disk; then all of it goes",
        run: k3s,
    },
    Drill {
        name: "k3s-agents",
        cases: &[],
        tier: Tier::Artifacts,
        ground: Ground::Carriers,
        disturbs: true,
        expected: "two agents join a server, run its pods, come back from a power cut, and are upgraded after it",
        run: agents,
    },
];

/// The application's images, which are preloaded because the lab cannot reach a registry.
const IMAGES: [&str; 1] = ["docker.io/library/busybox:1.36"];

pub(super) fn inventory(stage: &Stage, version: &str) -> Result {
    let text = read(&root().join("inventories/lab-k3s.toml"))?;
    let text = text.replace("~/.cache/hacluster-lab", &stage.lab.cache.to_string_lossy());
    stage.folder.write("cluster.toml", &text.replace("v1.36.6+k3s1", version)).map(drop)
}

/// Waits until all three nodes are healthy and every pod responds to a client on the LAN, and
/// returns the seconds that this took. Also checks cluster DNS.
pub(super) fn well(stage: &Stage) -> Result<f64> {
    let start = Instant::now();
    wait_for("K3s is well", seconds(180), seconds(1), || {
        stage.folder.hacluster(&stage.lab, seconds(30), &["status"]).run()?.ok()
    })?;
    let mut heard = BTreeSet::new();
    wait_for("every pod answers", seconds(180), seconds(0), || {
        let ask = ["curl", "-sS", "--fail", "--max-time", "2", "http://192.168.15.101:30080/"];
        heard.insert(stage.lab.inside(seconds(5), &ask).run()?.ok()?.stdout);
        ensure!(heard.len() == NODES.len(), "heard {heard:?}");
        Ok(())
    })?;
    let took = start.elapsed().as_secs_f64();
    stage.lab.sh("node1", READY)?;
    wait_for("a pod finds others by name", seconds(120), seconds(1), || stage.lab.sh("node1", ASK))?;
    Ok(took)
}

const READY: &str = "kubectl wait --for=condition=Ready --timeout=50s node/node1 node/node2 node/node3";
const ASK: &str = "kubectl exec deployment/web -- wget -T 3 -qO- http://web.default.svc.cluster.local";

/// Destroys the cluster and checks that no K3s process, network interface or mount remains.
fn gone(stage: &mut Stage) -> Result {
    stage.expect(0, &["destroy", "--confirm", "kube"])?;
    let look =
        "pgrep -af 'containerd|^/pause' || ls -d /sys/class/net/cni0 || grep ' /run/k3s/' /proc/mounts || :";
    let left = stage.lab.on_all(&NODES, look)?.concat();
    ensure!(left.trim().is_empty(), "left of K3s: {left}");
    Ok(())
}

fn k3s(stage: &mut Stage) -> Result<String> {
    let servers = Program::all("k3s")?;
    kubernetes::playbook(stage, &servers, &IMAGES)?;
    stage.folder.write("playbooks/web.toml", include_str!("k3s_web.toml"))?;
    inventory(stage, &servers[0].version)?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    well(stage)?;
    stage.lab.sh("node2", "kubectl create configmap proof --from-literal=a=b")?;

    stage.lab.power(&[&["kill"][..], &NODES].concat())?;
    stage.lab.power(&[&["boot"][..], &NODES].concat())?;
    let back = well(stage)?;

    // The first host in the inventory must rejoin after a reset, not bootstrap a second cluster.
    stage.lab.power(&["reset", "node1"])?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    well(stage)?;
    let proof = stage.lab.sh("node1", "kubectl get configmap proof -o jsonpath={.data.a}")?;
    ensure!(proof.trim() == "b", "node1 has another cluster: '{proof}'");

    let mut upgraded = String::new();
    for newer in &servers[1..] {
        inventory(stage, &newer.version)?;
        let rolled = stage.expect(0, &["apply", "--auto-approve"])?;
        let said = stage.lab.sh("node1", "kubectl version -o json")?;
        ensure!(said.contains(&newer.version), "node1 does not run {}: {said}", newer.version);
        let kept = stage.lab.on_all(&NODES, "ls /var/lib/rancher/k3s/server/db/snapshots || true")?.concat();
        ensure!(kept.contains("before-v1"), "no snapshot was taken first: {kept}");
        well(stage)?;
        upgraded = format!("; {} in {:.0} s", newer.version, rolled.took.as_secs_f64());
    }
    gone(stage)?;
    Ok(format!(
        "applied in {:.0} s; well {back:.0} s after a power cut{upgraded}",
        applied.took.as_secs_f64()
    ))
}

fn agents(stage: &mut Stage) -> Result<String> {
    let servers = Program::all("k3s")?;
    kubernetes::playbook(stage, &servers, &IMAGES)?;
    stage.folder.write("playbooks/web.toml", include_str!("k3s_web.toml"))?;
    with_agents(stage, &servers[0].version)?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    well(stage)?;
    let votes = stage.lab.sh("node1", "kubectl get node -l node-role.kubernetes.io/etcd -o name")?;
    ensure!(votes.trim() == "node/node1", "these have a vote: {votes}");
    stage.lab.power(&[&["kill"][..], &NODES].concat())?;
    stage.lab.power(&[&["boot"][..], &NODES].concat())?;
    let back = well(stage)?;
    for newer in &servers[1..] {
        with_agents(stage, &newer.version)?;
        let rolled = stage.expect(0, &["apply", "--auto-approve"])?.both();
        let at = |unit: &str| rolled.find(&format!("/unit:{unit}.service: changed"));
        ensure!(at("k3s").is_some() && at("k3s") < at("k3s-agent"), "agents were not last: {rolled}");
        let versions = "kubectl get node -o 'jsonpath={.items[*].status.nodeInfo.kubeletVersion}'";
        wait_for("all nodes run the newer one", seconds(60), seconds(1), || {
            let all = stage.lab.sh("node1", versions)?;
            ensure!(all.split(' ').all(|version| version.trim() == newer.version), "nodes run {all}");
            Ok(())
        })?;
        well(stage)?;
    }
    Ok(format!("applied in {:.0} s; well {back:.0} s after a power cut", applied.took.as_secs_f64()))
}

/// Writes an inventory in which every node except the first is a K3s agent.
fn with_agents(stage: &Stage, version: &str) -> Result {
    inventory(stage, version)?;
    NODES[1..].iter().try_for_each(|agent| {
        let name = format!("name    = \"{agent}\"\n");
        stage.folder.edit(&name, &format!("{name}roles   = [\"k3s_agent\"]\n"))
    })
}
