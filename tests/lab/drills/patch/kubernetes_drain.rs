//! Patches Kubernetes nodes that run one pod each of a sample application.

use super::fixture::{BOOT_ID, expect_text};
use crate::command::{Result, ensure};
use crate::drills::k3s::wait_until_serving;
use crate::stage::Stage;

const PATCH: &str = "patch --reboot --auto-approve --on";
const CORDONED_NODES: &str = "kubectl get nodes --field-selector spec.unschedulable=true -o name";
const PODS_ON_NODE1: &str = "kubectl get pods --field-selector spec.nodeName=node1 -o name";

pub(super) fn run(stage: &mut Stage) -> Result<String> {
    let on_node1 = |stage: &Stage, command: &str| stage.lab.sh("node1", command);
    let (boot_id, pods) = (on_node1(stage, BOOT_ID)?, on_node1(stage, PODS_ON_NODE1)?);

    on_node1(stage, "kubectl create pdb web --selector app=web --min-available 3")?;
    expect_text(stage, 1, &format!("{PATCH} node1 --timeout 15s"), "disruption budget")?;
    ensure!(on_node1(stage, BOOT_ID)? == boot_id, "node1 rebooted despite the disruption budget");
    ensure!(on_node1(stage, CORDONED_NODES)?.is_empty(), "node1 stayed cordoned after the failed drain");

    expect_text(stage, 1, "node drain node1 --timeout 10s", "disruption budget")?;
    ensure!(on_node1(stage, CORDONED_NODES)?.is_empty(), "node1 stayed cordoned after `node drain` failed");

    on_node1(stage, "kubectl delete pdb web")?;
    expect_text(stage, 0, &format!("{PATCH} node1"), "node1: draining")?;
    ensure!(on_node1(stage, BOOT_ID)? != boot_id, "node1 did not reboot");
    let new_pods = on_node1(stage, PODS_ON_NODE1)?;
    ensure!(!new_pods.is_empty() && new_pods != pods, "pods on node1: {pods}, then {new_pods}");

    check_drain_and_undrain(stage)?;

    on_node1(stage, "kubectl scale deployment web --replicas 2 && kubectl cordon node2")?;
    expect_text(stage, 0, &format!("{PATCH} node2"), "node2: rebooting")?;
    stage.expect(0, &["node", "undrain", "node2"])?;
    let cordoned = on_node1(stage, CORDONED_NODES)?;
    ensure!(cordoned.trim() == "node/node2", "cordoned nodes: {cordoned}");
    on_node1(stage, "kubectl uncordon node2")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    wait_until_serving(stage)?;
    Ok("drained and rebooted two nodes".to_owned())
}

fn check_drain_and_undrain(stage: &mut Stage) -> Result {
    expect_text(stage, 0, "node drain node1", "node1: draining the Kubernetes node")?;
    let pods = stage.lab.sh("node1", PODS_ON_NODE1)?;
    ensure!(pods.is_empty(), "the drained node still runs {pods}");
    let status = stage.hacluster(&["status"])?;
    ensure!(status.stdout.contains("hacluster node undrain node1"), "{}", status.describe());
    stage.expect(0, &["node", "undrain", "node1"])?;
    ensure!(stage.lab.sh("node1", CORDONED_NODES)?.is_empty(), "node1 is still cordoned");
    Ok(())
}
