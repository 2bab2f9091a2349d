//! Drill for managing Kubernetes objects.
//!
//! It uses the real K3s if the lab's artifacts include it, and otherwise the stand-in in
//! `tests/lab/k3s`.

use super::k3s::check_dns_pods;
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::NODES;
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "k3s-objects",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Kubernetes,
    modifies_hosts: false,
    expected: "objects are planned, created, repaired and deleted",
    run: check_objects,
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

/// Replaces the pods of CoreDNS while the scheduler can spread them only across node1.
const CROWD_DNS_PODS: &str = "set -e; kubectl label node node2 node3 kubernetes.io/hostname-
kubectl -n kube-system delete pod -l k8s-app=kube-dns
kubectl -n kube-system wait --for=condition=Ready pod -l k8s-app=kube-dns
for node in node2 node3; do kubectl label --overwrite node $node kubernetes.io/hostname=$node; done";

fn check_dns_pods_are_spread_again(stage: &mut Stage) -> Result {
    stage.lab.sh("node1", CROWD_DNS_PODS)?;
    let plan = stage.expect(2, &["plan", "--detailed-exitcode"])?;
    ensure!(plan.stdout.contains("coredns-replicas"), "{}", plan.describe());
    stage.expect(0, &["apply", "--auto-approve"])?;
    check_dns_pods(stage)
}

fn check_objects(stage: &mut Stage) -> Result<String> {
    check_dns_pods_are_spread_again(stage)?;
    check_object_lifecycle(stage)?;
    stage.expect(0, &["kubeconfig", "--merge", "--context", "own"])?;
    let config = read(&stage.workdir.path("home/.kube/config"))?;
    ensure!(
        config.contains("name: own") && config.contains("server: https://192.168.15."),
        "{}",
        config.len()
    );
    Ok("a conflict was refused, a webhook was retried, and an edit was reverted".to_owned())
}
