//! Drill for K3s with CIS benchmark hardening.

use crate::artifacts::Artifact;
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
    expected: "a privileged pod is rejected, and requests are audited",
    run: check_hardening,
}];

const RUN_HOST_PID_POD: &str = "kubectl run taker --image=docker.io/library/busybox:1.36 --restart=Never --overrides=\
    '{\"spec\": {\"hostPID\": true}}' 2>&1 || :";

fn check_hardening(stage: &mut Stage) -> Result<String> {
    let servers = Artifact::all_named("k3s")?;
    kubernetes::write_playbook(stage, &servers, &["docker.io/library/busybox:1.36"])?;
    super::k3s::write_k3s_inventory(stage, &servers[0].version)?;
    stage.workdir.edit("[k3s]\n", "[k3s]\nhardened = true\n")?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    let refused = stage.lab.sh("node2", RUN_HOST_PID_POD)?;
    ensure!(refused.contains("violates PodSecurity"), "the pod was taken: {refused}");
    let audit = stage.lab.on_all(&NODES, "grep -c configmaps /var/log/k3s/audit.log || :")?;
    ensure!(audit.iter().any(|count| count.trim() != "0"), "nothing was written down: {audit:?}");
    Ok(format!("applied in {:.0} s", applied.took.as_secs_f64()))
}
