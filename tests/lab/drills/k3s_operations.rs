//! Drill for operating a K3s cluster whose API is not on the default port: DNS replicas, manual edits,
//! certificate expiry and the restore of a snapshot.

use super::k3s_availability::wait_until_healthy;
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::kubernetes;
use crate::lab::NODES;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "k3s-operations",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "on port 7443, CoreDNS has two replicas, edits are reverted, a new autoscaler keeps the replicas, an expiring certificate is reported, and only an intact snapshot is restored",
    run: check_operations,
}];

const PLAYBOOK: &str = r#"[playbook]
name  = "shop"
title = "a workload without pods"
on    = "k3s"
needs = ["k3s"]
group = "k3s"

[[step]]
name = "objects"
once = "leader"
[step.manifest]
name    = "shop"
wait    = false
content = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: app, namespace: default}
spec:
  replicas: 0
  selector: {matchLabels: {app: app}}
  template:
    metadata: {labels: {app: app}}
    spec:
      containers:
        - {name: app, image: "lab.invalid/app:1", env: [{name: PORT, value: "80"}]}
"""
"#;
const SNAPSHOTS: &str = "/var/lib/rancher/k3s/server/db/snapshots";

fn check_added_field(stage: &mut Stage) -> Result {
    stage.lab.sh("node2", "kubectl set env deployment/app DEBUG=1")?;
    let drift = stage.expect(2, &["drift-check"])?;
    ensure!(drift.stdout.contains("Deployment default app"), "the edit is not named: {}", drift.describe());
    let plan = stage.expect(0, &["plan"])?;
    let is_shown = plan.stdout.contains("changed by kubectl-set") && plan.stdout.contains("env.DEBUG");
    ensure!(is_shown, "the added field is not shown: {}", plan.describe());
    check_edit_is_reverted(stage)
}

/// Checks that an edit is detected even if the list of managed fields keeps its length.
fn check_replaced_field(stage: &mut Stage) -> Result {
    let manifest = PLAYBOOK.split("\"\"\"").nth(1).ok_or("the playbook has no manifest")?;
    let apply = "kubectl apply --server-side --field-manager=hacluster -f -";
    stage.lab.sh("node2", &format!("{apply} <<'END'{}END", manifest.replace("PORT", "HOST")))?;
    check_edit_is_reverted(stage)
}

fn check_edit_is_reverted(stage: &mut Stage) -> Result {
    stage.expect(0, &["apply", "--auto-approve"])?;
    let read = "kubectl get deployment app -o 'jsonpath={.spec.template.spec.containers[0].env[*].name}'";
    let variables = stage.lab.sh("node2", read)?;
    ensure!(variables.trim() == "PORT", "the variables are {variables}");
    Ok(())
}

/// Checks that a new autoscaler keeps the replicas of its workload, or raises them to its minimum at once.
fn check_new_autoscaler(stage: &mut Stage) -> Result {
    let object = "---\napiVersion: autoscaling/v2\nkind: HorizontalPodAutoscaler\nmetadata: {name: app}\n\
        spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: app}, minReplicas: 3, maxReplicas: 5}\n";
    let autoscaled = PLAYBOOK.replace("  replicas: 0\n", "").replace("]}\n", &format!("]}}\n{object}"));
    let fixed = PLAYBOOK.replace("replicas: 0", "replicas: 4");
    for (playbook, replicas) in [(&*autoscaled, "3"), (&fixed, "4"), (&autoscaled, "4"), (PLAYBOOK, "0")] {
        stage.workdir.write("playbooks/shop.toml", playbook)?;
        let applied = stage.expect(0, &["apply", "--auto-approve"])?;
        ensure!(!applied.stdout.contains("+spec.replicas: 1"), "{}", applied.describe());
        let actual = stage.lab.sh("node2", "kubectl get deployment app -o jsonpath={.spec.replicas}")?;
        ensure!(actual.trim() == replicas, "{actual} replicas instead of {replicas}: {}", applied.describe());
    }
    Ok(())
}

/// Checks that a certificate causes a warning and then an unhealthy status as its expiry nears, and
/// that the restart which the warning recommends clears both.
fn check_certificate_expiry(stage: &mut Stage) -> Result {
    wait_until_healthy(stage)?;
    for (days, exit_code) in [(100, 0), (10, 2)] {
        let shorten = format!(
            "cd /var/lib/rancher/k3s/server/tls &&
             openssl x509 -in serving-kube-apiserver.crt -CA server-ca.crt -CAkey server-ca.key -days {days} -out short &&
             mv short serving-kube-apiserver.crt"
        );
        stage.lab.sh("node3", &shorten)?;
        let status = stage.expect(exit_code, &["status"])?;
        ensure!(status.stdout.contains("certificate on node3 expires"), "{days} days: {}", status.describe());
    }
    let drift = stage.expect(2, &["drift-check", "--trust-guards"])?;
    ensure!(drift.stdout.contains("certificate on node3 expires"), "{}", drift.describe());
    stage.lab.sh("node3", "systemctl restart k3s")?;
    wait_until_healthy(stage)?;
    let status = stage.expect(0, &["status"])?;
    let is_renewed = |line: &str| line.contains("K3s certs") && line.contains("valid until");
    ensure!(status.stdout.lines().any(is_renewed), "{}", status.describe());
    Ok(())
}

/// Checks that a missing snapshot, a corrupt snapshot and a missing confirmation stop no server.
fn check_refusals(stage: &mut Stage, snapshot: &str) -> Result {
    let show_process = "systemctl show -P MainPID k3s";
    let before = stage.lab.on_all(&NODES, show_process)?;
    stage.lab.sh("node2", &format!("cd {SNAPSHOTS} && head -c 8192 {snapshot} >cut"))?;
    for (name, confirmation, reason) in [
        ("missing", "kube", "is not on any K3s server"),
        ("cut", "kube", "checksum does not match"),
        (snapshot, "other", "name does not match"),
    ] {
        let refused = stage.expect(1, &["k3s-snapshot", "restore", name, "--confirm", confirmation])?;
        ensure!(refused.combined().contains(reason), "{name}: {}", refused.describe());
    }
    let after = stage.lab.on_all(&NODES, show_process)?;
    ensure!(before == after, "K3s ran as {before:?}, and now runs as {after:?}");
    Ok(())
}

fn check_restore(stage: &mut Stage) -> Result<f64> {
    let save = format!(
        "kubectl create configmap proof --from-literal=a=b >&2 &&
         k3s etcd-snapshot save --etcd-server https://127.0.0.1:7443 --name kept >&2 &&
         kubectl delete configmap proof >&2 && cd {SNAPSHOTS} && ls kept*"
    );
    let snapshot = stage.lab.sh("node2", &save)?.trim().to_owned();
    let listed = stage.expect(0, &["k3s-snapshot", "list"])?;
    ensure!(listed.stdout.contains(&snapshot), "{snapshot} is not listed: {}", listed.describe());
    check_refusals(stage, &snapshot)?;
    let restored = stage.expect(0, &["k3s-snapshot", "restore", &snapshot, "--confirm", "kube"])?;
    let proofs = stage.lab.on_all(&NODES, "kubectl get configmap proof -o jsonpath={.data.a}")?;
    ensure!(proofs.iter().all(|proof| proof.trim() == "b"), "the servers have {proofs:?}");
    stage.expect_converged()?;
    Ok(restored.took.as_secs_f64())
}

fn check_operations(stage: &mut Stage) -> Result<String> {
    let servers = kubernetes::servers(stage)?;
    kubernetes::write_playbook(stage, &servers, &[])?;
    super::k3s::write_k3s_inventory(stage, &servers[0].version)?;
    stage.workdir.edit("[k3s]\n", "[k3s]\nport = 7443\n")?;
    stage.workdir.write("playbooks/shop.toml", PLAYBOOK)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let replicas = stage
        .lab
        .sh("node1", "kubectl -n kube-system get deployment coredns -o jsonpath={.spec.replicas}")?;
    ensure!(replicas.trim() == "2", "CoreDNS has {replicas} replicas");
    check_added_field(stage)?;
    check_replaced_field(stage)?;
    check_new_autoscaler(stage)?;
    check_certificate_expiry(stage)?;
    Ok(format!("restored in {:.0} s", check_restore(stage)?))
}
