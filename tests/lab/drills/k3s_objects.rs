//! Drill for forming a K3s cluster and managing Kubernetes objects in it.
//!
//! It uses the real K3s if the lab's artifacts include it, and otherwise the stand-in in
//! `tests/lab/k3s`.

use crate::bucket::S3Server;
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::kubernetes;
use crate::lab::NODES;
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "k3s-objects",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "three servers form one cluster and an empty one joins; objects are planned, created, repaired and deleted; a failed snapshot upload is reported",
    run: check_cluster_and_objects,
}];

/// A user playbook with an application's objects. `MORE` is a placeholder for further objects.
const SHOP_PLAYBOOK: &str = r#"[playbook]
name  = "shop"
title = "what an application has in Kubernetes"
on    = "k3s"
needs = ["k3s"]
group = "k3s"

[[step]]
name = "objects"
once = "leader"
[step.manifest]
name    = "shop"
content = """
apiVersion: v1
kind: Namespace
metadata:
  name: shop
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: app
  namespace: shop
data:
  colour: blue
MORE
"""
"#;
const READ_COLOUR: &str = "kubectl -n shop get configmap app -o jsonpath={.data.colour}";
const EXTRA_CONFIG_MAP: &str = r"---
apiVersion: v1
kind: ConfigMap
metadata:
  name: more
  namespace: shop
";

/// A custom resource with a validating webhook. The webhook is unreachable, so the API server
/// rejects the resource for as long as its namespace has the label `closed`.
const WITH_WEBHOOK: &str = r#"---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: signs.lab.invalid }
spec:
  group: lab.invalid
  names: { kind: Sign, plural: signs }
  scope: Namespaced
  versions: [{ name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object } } }]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: { name: signs.lab.invalid }
webhooks:
- name: signs.lab.invalid
  failurePolicy: Fail
  namespaceSelector: { matchLabels: { closed: "true" } }
  sideEffects: None
  admissionReviewVersions: [v1]
  clientConfig: { url: "https://127.0.0.1:1/" }
  rules: [{ apiGroups: [lab.invalid], apiVersions: [v1], operations: [CREATE], resources: [signs] }]
---
apiVersion: lab.invalid/v1
kind: Sign
metadata: { name: open, namespace: shop }
"#;

/// A script that removes the label `closed` some seconds after the webhook is created.
const OPEN_NAMESPACE_LATER: &str =
    "kubectl wait --for=create --timeout=100s validatingwebhookconfiguration/signs.lab.invalid
sleep 12 && kubectl label namespace shop closed-";
const PRINT_REJECTIONS: &str = "kubectl get --raw /metrics | grep '^apiserver_admission_webhook_rejection_count.*signs.lab.invalid' || :";

/// Checks that `apply` retries an object until its webhook stops failing.
fn apply_with_failing_webhook(stage: &mut Stage) -> Result {
    stage.lab.sh("node3", "kubectl label namespace shop closed=true")?;
    let opener = stage.lab.start("node3", OPEN_NAMESPACE_LATER)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    opener.wait()?.ok()?;
    let rejections = stage.lab.on_all(&NODES, PRINT_REJECTIONS)?.concat();
    ensure!(rejections.contains("calling_webhook_error"), "the webhook never failed: {rejections:?}");
    Ok(())
}

/// Checks that the output of `plan` contains each of `lines`.
fn ensure_plan_shows(stage: &mut Stage, lines: &[&str]) -> Result {
    let plan = stage.expect(0, &["plan"])?;
    for line in lines {
        ensure!(
            plan.stdout.lines().any(|plan_line| plan_line.trim() == *line),
            "no {line}: {}",
            plan.describe()
        );
    }
    Ok(())
}

/// Checks that an object with another field manager is left unchanged, and that the error names the
/// manager.
fn check_ownership_conflict(stage: &mut Stage) -> Result {
    let create =
        "kubectl create namespace shop && kubectl -n shop create configmap app --from-literal=colour=red";
    stage.lab.sh("node3", create)?;
    let conflict = "@@ ConfigMap shop app: conflict with kubectl-create @@";
    ensure_plan_shows(stage, &[conflict, "-data.colour: red", "+data.colour: blue"])?;
    let refused = stage.expect(1, &["apply", "--auto-approve"])?.combined();
    ensure!(refused.contains("kubectl-create"), "no field manager is named: {refused}");
    let colour = stage.lab.sh("node3", READ_COLOUR)?;
    ensure!(colour.trim() == "red", "it is {colour} now");
    stage.lab.sh("node3", "kubectl -n shop delete configmap app").map(drop)
}

/// Checks that objects are created, repaired after a manual edit, and deleted when no longer
/// declared.
fn check_object_lifecycle(stage: &mut Stage) -> Result {
    let write_playbook = |stage: &Stage, extra_objects: &str| {
        stage.workdir.write("playbooks/shop.toml", &SHOP_PLAYBOOK.replace("MORE", extra_objects))
    };
    write_playbook(stage, EXTRA_CONFIG_MAP)?;
    check_ownership_conflict(stage)?;
    write_playbook(stage, &format!("{EXTRA_CONFIG_MAP}{WITH_WEBHOOK}"))?;
    apply_with_failing_webhook(stage)?;
    stage.expect_converged()?;
    stage.lab.sh("node3", "kubectl -n shop patch configmap app -p '{\"data\": {\"colour\": \"red\"}}'")?;
    let drift = stage.expect(2, &["drift-check"])?;
    ensure!(
        drift.stdout.contains("ConfigMap shop app"),
        "an edit by hand is not named: {}",
        drift.describe()
    );
    let edited = "@@ ConfigMap shop app, changed by kubectl-patch @@";
    ensure_plan_shows(stage, &[edited, "-data.colour: red", "+data.colour: blue"])?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let colour = stage.lab.sh("node1", READ_COLOUR)?;
    ensure!(colour.trim() == "blue", "the application's colour is {colour}");

    write_playbook(stage, "")?;
    ensure_plan_shows(stage, &["-ConfigMap shop more", "-Sign shop open"])?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let remaining = stage.lab.sh("node1", "kubectl -n shop get configmap -o name")?;
    ensure!(remaining.contains("/app") && !remaining.contains("/more"), "left: {remaining}");
    std::fs::remove_file(stage.workdir.path("playbooks/shop.toml")).map_err(|e| e.to_string())?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let leftover =
        stage.lab.sh("node1", "kubectl -n kube-system get configmap hacluster-shop --ignore-not-found")?;
    ensure!(leftover.trim().is_empty(), "left: {leftover}");
    stage.expect_converged().map(drop)
}

/// Checks that a snapshot that the bucket rejects fails `apply`, and that `status` does not count it.
fn check_snapshot_upload(stage: &mut Stage) -> Result {
    let bucket = S3Server::start(stage)?;
    S3Server::create_bucket(stage, "cold")?;
    let table = "[s3]\nenabled  = false\nendpoint = \"s3.example.org\"\nbucket = \"cold\"\n\n[k3s]\n";
    stage.workdir.edit("[k3s]\n", table)?;
    S3Server::add_to_inventory(stage)?;
    bucket.declare_ca(stage)?;
    S3Server::set_credentials(stage, false)?;
    let refused = stage.expect(1, &["apply", "--auto-approve"])?;
    ensure!(refused.combined().contains("K3s did not upload its snapshot"), "{}", refused.describe());
    let status = stage.hacluster(&["status"])?;
    ensure!(status.stdout.contains("no snapshot in the bucket"), "{}", status.describe());
    S3Server::set_credentials(stage, true)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let status = stage.expect(0, &["status"])?;
    ensure!(status.stdout.contains("newest snapshot in the bucket is from"), "{}", status.describe());
    check_all_servers_wiped(stage)
}

/// Checks that an empty cluster is refused while the bucket has snapshots, and that the printed command restores them.
fn check_all_servers_wiped(stage: &mut Stage) -> Result {
    stage.lab.control(&[&["reset"][..], &NODES].concat())?;
    let refused = stage.expect(1, &["apply", "--auto-approve"])?;
    let text = refused.combined().split_whitespace().collect::<Vec<_>>().join(" ");
    let command = text.split('`').find(|part| part.starts_with("hacluster k3s-snapshot restore"));
    let command = command.ok_or_else(|| format!("no restore command: {}", refused.describe()))?;
    stage.expect(0, &command.split(' ').skip(1).chain(["--confirm", "kube"]).collect::<Vec<_>>())?;
    let proof = stage.lab.sh("node1", "kubectl get configmap proof -o jsonpath={.data.a}")?;
    ensure!(proof.trim() == "b", "the restored cluster has '{proof}'");
    stage.expect_converged().map(drop)
}

fn check_cluster_and_objects(stage: &mut Stage) -> Result<String> {
    let servers = kubernetes::servers(stage)?;
    kubernetes::write_playbook(stage, &servers, &[])?;
    super::k3s::write_k3s_inventory(stage, &servers[0].version)?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    stage.lab.sh("node2", "kubectl create configmap proof --from-literal=a=b")?;

    // The first host in the inventory must rejoin after a reset, not bootstrap a second cluster.
    stage.lab.control(&["reset", "node1"])?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let proof = stage.lab.sh("node1", "kubectl get configmap proof -o jsonpath={.data.a}")?;
    ensure!(proof.trim() == "b", "node1 has another cluster: '{proof}'");
    check_object_lifecycle(stage)?;
    check_snapshot_upload(stage)?;
    stage.expect(0, &["kubeconfig", "--merge", "--context", "own"])?;
    let config = read(&stage.workdir.path("home/.kube/config"))?;
    ensure!(
        config.contains("name: own") && config.contains("server: https://192.168.15."),
        "{}",
        config.len()
    );
    let version = kubernetes::version_label(&servers);
    Ok(format!("{version}: applied in {:.0} s", applied.took.as_secs_f64()))
}
