//! Drill for K3s with CIS benchmark hardening and with snapshots in an S3 bucket.
//!
//! After all disks are lost, the cluster must be restorable from the bucket.

use std::time::Instant;

use super::k3s_availability::restore_snapshot;
use crate::artifacts::Artifact;
use crate::bucket::S3Server;
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::kubernetes;
use crate::lab::NODES;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "k3s-hardened",
    cases: &[],
    tier: Tier::Artifacts,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "a privileged pod is rejected, requests are audited, and S3 restores the cluster after losing all disks",
    run: check_hardening_and_restore,
}];

const HARDENED_SETTINGS: &str = r#"[s3]
enabled  = false
endpoint = "s3.example.org"
bucket   = "cold"

[k3s]
hardened = true
"#;
const RUN_HOST_PID_POD: &str = "kubectl run taker --image=docker.io/library/busybox:1.36 --restart=Never --overrides=\
    '{\"spec\": {\"hostPID\": true}}' 2>&1 || :";
const SAVE_SNAPSHOT: &str =
    "kubectl create configmap proof --from-literal=a=b && k3s etcd-snapshot save --name kept";
const READ_MARKER: &str = "kubectl get configmap proof -o jsonpath={.data.a}";

fn check_hardening_and_restore(stage: &mut Stage) -> Result<String> {
    let _bucket = S3Server::start(stage)?;
    S3Server::install_ca(stage)?;
    let servers = Artifact::all_named("k3s")?;
    kubernetes::write_playbook(stage, &servers, &["docker.io/library/busybox:1.36"])?;
    super::k3s::write_k3s_inventory(stage, &servers[0].version)?;
    stage.workdir.edit("[k3s]\n", HARDENED_SETTINGS)?;
    stage.expect(0, &["secrets", "init"])?;
    S3Server::add_to_inventory(stage)?;
    let applied = stage.expect(1, &["apply", "--auto-approve"])?;
    ensure!(applied.combined().contains("bucket cold does not exist"), "{}", applied.describe());
    S3Server::create_bucket(stage, "cold")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    let refused = stage.lab.sh("node2", RUN_HOST_PID_POD)?;
    ensure!(refused.contains("violates PodSecurity"), "the pod was taken: {refused}");
    let audit = stage.lab.on_all(&NODES, "grep -c configmaps /var/log/k3s/audit.log || :")?;
    ensure!(audit.iter().any(|count| count.trim() != "0"), "nothing was written down: {audit:?}");

    stage.lab.sh("node1", SAVE_SNAPSHOT)?;
    let list = stage.lab.sh("node1", "k3s etcd-snapshot ls 2>/dev/null")?;
    let snapshot_line = list.lines().find(|line| line.contains("kept") && line.contains("s3://"));
    let snapshot_line = snapshot_line.ok_or(format!("the bucket has no snapshot: {list}"))?;
    let name = snapshot_line.split_whitespace().next().unwrap_or_default().to_owned();
    let status = stage.expect(0, &["status"])?.stdout;
    ensure!(status.contains("newest snapshot in the bucket is from 0 min ago"), "{status}");

    stage.lab.control(&[&["reset"][..], &NODES].concat())?;
    S3Server::install_ca(stage)?;
    let start = Instant::now();
    stage.expect(0, &["apply", "--auto-approve"])?;
    restore_snapshot(stage, &name)?;
    let proof = stage.lab.sh("node3", READ_MARKER)?;
    ensure!(proof.trim() == "b", "the snapshot is not what node3 has: '{proof}'");
    let recovery_secs = start.elapsed().as_secs_f64();
    Ok(format!(
        "applied in {:.0} s; back {recovery_secs:.0} s after all disks were lost",
        applied.took.as_secs_f64()
    ))
}
