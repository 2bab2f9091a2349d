//! Drill for K3s server availability: VIP failover, token rotation, a hung restart and a snapshot
//! restore.

use std::time::Instant;

use super::k3s::wait_until_serving;
use crate::command::{POLL_INTERVAL, Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{NODES, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "k3s-availability",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Kubernetes,
    modifies_hosts: false,
    expected: "the API answers again in 20 s; a new token; one that hangs stops the roll; a snapshot comes back",
    run: check_availability,
}];

const API_VIP: &str = "192.168.15.99";

pub(super) fn wait_until_healthy(stage: &Stage) -> Result {
    wait_for("K3s is healthy", seconds(240), seconds(1), || {
        stage.workdir.hacluster(&stage.lab, seconds(30), &["status"]).run()?.ok().map(drop)
    })
}

/// Kills the server that holds the API's VIP and returns the API downtime in seconds.
///
/// The requests use the output of `hacluster kubeconfig`.
fn measure_vip_failover(stage: &mut Stage) -> Result<f64> {
    let config = stage.expect(0, &["kubeconfig"])?.stdout;
    ensure!(config.contains(&format!("https://{API_VIP}:6443")), "{config}");
    let print_if_holder = format!("! ip -o addr | grep -qF ' {API_VIP}/' || hostname");
    let holder = stage.lab.on_all(&NODES, &print_if_holder)?.concat().trim().to_owned();
    let other = *NODES.iter().find(|node| **node != holder).ok_or("every node has the address")?;
    ensure!(NODES.contains(&&*holder), "{API_VIP} is on '{holder}'");
    let readiness_check = "kubectl --kubeconfig /root/config --request-timeout 2s get --raw /readyz";
    stage.lab.sh(other, &format!("cat >/root/config <<'END'\n{config}END\n{readiness_check}"))?;
    stage.lab.control(&["kill", &holder])?;
    let start = Instant::now();
    wait_for("the API answers elsewhere", seconds(60), POLL_INTERVAL, || {
        stage.lab.sh(other, readiness_check).map(drop)
    })?;
    let gap = start.elapsed().as_secs_f64();
    stage.lab.control(&["boot", &holder])?;
    wait_until_healthy(stage)?;
    ensure!(gap < 20.0, "the API was unreachable for {gap:.1} s");
    Ok(gap)
}

/// Rotates the K3s token and checks that all servers run with the same new token.
fn check_token_rotation(stage: &mut Stage) -> Result {
    let read_token = "cut -d: -f4 /var/lib/rancher/k3s/server/token";
    let old = stage.lab.sh("node2", read_token)?;
    stage.expect(0, &["secrets", "rotate", "k3s-token"])?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let new = stage.lab.on_all(&NODES, read_token)?;
    ensure!(!new.contains(&old), "the old token is still in use");
    ensure!(new.windows(2).all(|pair| pair[0] == pair[1]), "servers have different tokens");
    wait_until_healthy(stage)?;
    stage.expect_converged().map(drop)
}

/// Checks that a server that hangs after its restart stops the rolling update, and that the other
/// servers keep working.
fn check_hung_restart(stage: &mut Stage) -> Result {
    let show_start_time = "systemctl show -P ExecMainStartTimestampMonotonic k3s";
    let drop_in_dir = "/etc/systemd/system/k3s.service.d";
    let hang = "[Service]\nExecStart=\nExecStart=/bin/sleep infinity\n";
    stage.lab.on_all(
        &NODES,
        &format!("mkdir -p {drop_in_dir}; printf '{hang}' >{drop_in_dir}/hang.conf; systemctl daemon-reload"),
    )?;
    let before = stage.lab.on_all(&NODES, show_start_time)?;
    stage.workdir.edit("[k3s]\n", "[k3s]\ntls_san = [\"kube.example.org\"]\n")?;
    stage.expect(1, &["apply", "--auto-approve"])?;
    let after = stage.lab.on_all(&NODES, show_start_time)?;
    let restarted = before.iter().zip(&after).filter(|(before, after)| before != after).count();
    ensure!(restarted == 1, "{restarted} servers were restarted");
    let running = before.iter().zip(&after).position(|(before, after)| before == after);
    let running = NODES[running.ok_or("none was left alone")?];
    stage.lab.sh(running, "kubectl create configmap proof --from-literal=a=b")?;
    stage.lab.on_all(&NODES, &format!("rm -r {drop_in_dir}; systemctl daemon-reload"))?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    wait_until_healthy(stage)
}

/// Restores a snapshot as `docs/guides/kubernetes.md` describes: node1 restores it, and the other servers
/// rejoin.
///
/// `snapshot` is a path on node1.
fn restore_snapshot(stage: &mut Stage, snapshot: &str) -> Result {
    stage.lab.on_all(&NODES, "systemctl stop k3s")?;
    let reset = format!("k3s server --cluster-reset --cluster-reset-restore-path={snapshot}");
    stage.lab.sh("node1", &reset)?;
    let move_data_aside = "mv /var/lib/rancher/k3s/server /var/lib/rancher/k3s/server-before";
    stage.lab.on_all(&["node2", "node3"], move_data_aside)?;
    stage.lab.sh("node1", "systemctl start k3s")?;
    wait_for("the first server is back", seconds(120), seconds(1), || {
        stage.lab.sh("node1", "kubectl get --raw /readyz").map(drop)
    })?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    wait_until_healthy(stage)
}

fn measure_snapshot_restore(stage: &mut Stage) -> Result<f64> {
    let save = "k3s etcd-snapshot save --name kept >&2 && kubectl delete configmap proof >&2
        ls /var/lib/rancher/k3s/server/db/snapshots/kept*";
    let snapshot = stage.lab.sh("node1", save)?;
    let start = Instant::now();
    restore_snapshot(stage, snapshot.trim())?;
    let proof = stage.lab.sh("node3", "kubectl get configmap proof -o jsonpath={.data.a}")?;
    ensure!(proof.trim() == "b", "the snapshot is not what node3 has: '{proof}'");
    Ok(start.elapsed().as_secs_f64())
}

fn check_availability(stage: &mut Stage) -> Result<String> {
    let gap = measure_vip_failover(stage)?;
    check_token_rotation(stage)?;
    check_hung_restart(stage)?;
    let restore_secs = measure_snapshot_restore(stage)?;
    stage.lab.sh("node1", "kubectl delete configmap proof")?;
    stage.lab.on_all(&NODES, "cd /var/lib/rancher/k3s && rm -rf server-before server/db/snapshots/kept*")?;
    wait_until_serving(stage)?;
    Ok(format!("API unreachable for {gap:.1} s; restored in {restore_secs:.0} s"))
}
