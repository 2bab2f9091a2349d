//! Drill for K3s with CIS benchmark hardening and with snapshots in an S3 bucket.
//!
//! After all disks are lost, the cluster must be restorable from the bucket.

use std::time::Instant;

use super::k3s_kept::begin_from;
use crate::artifacts::Program;
use crate::bucket::Bucket;
use crate::command::{Result, ensure};
use crate::kubernetes;
use crate::lab::NODES;
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "k3s-hardened",
    cases: &[],
    tier: Tier::Artifacts,
    ground: Ground::Carriers,
    disturbs: true,
    expected: "a pod that could take over its node is refused, who asked is written down, and a bucket brings back what all disks lost",
    run: hardened,
}];

const MORE: &str = r#"[s3]
enabled  = false
endpoint = "s3.example.org"
bucket   = "cold"

[k3s]
hardened = true
"#;
const POD: &str = "kubectl run taker --image=docker.io/library/busybox:1.36 --restart=Never --overrides=\
    '{\"spec\": {\"hostPID\": true}}' 2>&1 || :";
const SAVE: &str = "kubectl create configmap proof --from-literal=a=b && k3s etcd-snapshot save --name kept";
const PROOF: &str = "kubectl get configmap proof -o jsonpath={.data.a}";

fn hardened(stage: &mut Stage) -> Result<String> {
    let bucket = Bucket::start(stage)?;
    bucket.introduce(stage)?;
    let servers = Program::all("k3s")?;
    kubernetes::playbook(stage, &servers, &["docker.io/library/busybox:1.36"])?;
    super::k3s::inventory(stage, &servers[0].version)?;
    stage.folder.edit("[k3s]\n", MORE)?;
    stage.expect(0, &["secrets", "init"])?;
    Bucket::declare(stage)?;
    let applied = stage.expect(1, &["apply", "--auto-approve"])?;
    ensure!(applied.both().contains("bucket cold does not exist"), "{}", applied.describe());
    Bucket::make(stage, "cold")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    let refused = stage.lab.sh("node2", POD)?;
    ensure!(refused.contains("violates PodSecurity"), "the pod was taken: {refused}");
    let audit = stage.lab.on_all(&NODES, "grep -c configmaps /var/log/k3s/audit.log || :")?;
    ensure!(audit.iter().any(|count| count.trim() != "0"), "nothing was written down: {audit:?}");

    stage.lab.sh("node1", SAVE)?;
    let list = stage.lab.sh("node1", "k3s etcd-snapshot ls 2>/dev/null")?;
    let kept = list.lines().find(|line| line.contains("kept") && line.contains("s3://"));
    let kept = kept.ok_or(format!("the bucket has no snapshot: {list}"))?;
    let name = kept.split_whitespace().next().unwrap_or_default().to_owned();
    let status = stage.expect(0, &["status"])?.stdout;
    ensure!(status.contains("newest in the bucket 0 min ago"), "{status}");

    stage.lab.power(&[&["reset"][..], &NODES].concat())?;
    bucket.introduce(stage)?;
    let start = Instant::now();
    stage.expect(0, &["apply", "--auto-approve"])?;
    begin_from(stage, &name)?;
    let proof = stage.lab.sh("node3", PROOF)?;
    ensure!(proof.trim() == "b", "the snapshot is not what node3 has: '{proof}'");
    let back = start.elapsed().as_secs_f64();
    Ok(format!("applied in {:.0} s; back {back:.0} s after all disks were lost", applied.took.as_secs_f64()))
}
