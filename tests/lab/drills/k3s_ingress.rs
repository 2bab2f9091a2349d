//! Drill for an application behind Traefik on real kubelets: a release, a snapshot restore, a
//! private registry and the loss of a node.
//!
//! K3s is a stand-in. The `url` drill covers the real program, and adds the database.

use std::time::Instant;

use super::k3s_availability::wait_until_healthy;
use crate::browser::{Browser, WebPage};
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{NODES, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;
use crate::{kubernetes, private_registry};

pub const DRILLS: &[Drill] = &[Drill {
    name: "k3s-ingress",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "Traefik serves the application over HTTPS: no downtime during a release, also from a private registry, <= 30 s if a node dies, and its pods move",
    run: check_ingress,
}];

const PAGE: WebPage<'_> = WebPage { name: "app.example.org", path: "/" };

/// Each image with the name of its archive in the lab's cache. `tests/lab/lib/kubernetes.sh` builds
/// the archives and sets Traefik's version.
const IMAGES: [(&str, &str); 3] = [
    ("docker.io/library/traefik:v3.7.1", "traefik.tar"),
    ("lab.invalid/app:1", "app-1.tar"),
    ("lab.invalid/app:2", "app-2.tar"),
];

const EXTRA_INVENTORY: &str = r#"[metallb]

[ingress]
hostnames   = ["app.example.org"]
certificate = "self-signed"
version     = "v3.7.1"

[dns]
resolver = "dnsmasq"
upstream = ["192.168.15.1"]

[[app]]
image = "lab.invalid/app:1"

[firewall]
"#;

const PRINT_ANNOUNCER: &str = "kubectl -n metallb-system get servicel2status -o jsonpath={..status.node}";
/// A script that prints the node of each ready endpoint of Traefik and of the application.
const PRINT_READY_ENDPOINTS: &str = "kubectl get endpointslice -A -l 'kubernetes.io/service-name in (traefik, app)' \
    -o 'jsonpath={.items[*].endpoints[?(@.conditions.ready==true)].nodeName}'";
const SAVE_SNAPSHOT: &str =
    "k3s etcd-snapshot save --name released >&2 && ls /var/lib/rancher/k3s/server/db/snapshots";
/// Two pods of Traefik and three of the application.
const POD_COUNT: usize = 5;

fn write_inventory(stage: &Stage) -> Result {
    let servers = kubernetes::mock_servers(stage)?;
    kubernetes::write_playbook(stage, &servers, &[])?;
    kubernetes::bundle_lab_images(stage, &IMAGES)?;
    kubernetes::bundle_metallb(stage)?;
    private_registry::start(stage)?;
    super::k3s::write_k3s_inventory(stage, &servers[0].version)?;
    stage.workdir.edit("[vip]\n", "[vip]\ningress    = \"192.168.15.100\"\n")?;
    stage.workdir.edit("[firewall]\n", EXTRA_INVENTORY)
}

/// Waits until the page comes from the given version of the application.
fn wait_for_version(stage: &Stage, browser: &Browser, version: u8) -> Result {
    wait_for("the application's page", seconds(60), seconds(1), || {
        let body = browser.fetch(stage, PAGE)?;
        ensure!(body.starts_with(&format!("{version} app-")), "expected version {version}: {body}");
        Ok(())
    })
}

/// Checks that no request fails while `apply` rolls out version 2 of the application.
fn check_rolling_release(stage: &mut Stage, browser: &Browser) -> Result {
    let poller = browser.start_polling(stage, PAGE)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    wait_for_version(stage, browser, 2)?;
    let summary = poller.finish()?;
    ensure!(summary.failed == 0, "{} requests failed during the release", summary.failed);
    Ok(())
}

/// Checks that version 1 is served again after a restore, and that no Traefik process survives with
/// its cached endpoints.
fn check_restore(stage: &mut Stage, browser: &Browser, snapshot: &str) -> Result {
    stage.lab.on_all(&NODES, "pgrep -x traefik >/run/traefik-before || :")?;
    stage.expect(0, &["k3s-snapshot", "restore", snapshot, "--confirm", "kube"])?;
    wait_for_version(stage, browser, 1)?;
    let survivors = stage.lab.on_all(&NODES, "pgrep -x traefik | grep -xFf /run/traefik-before || :")?;
    ensure!(survivors.concat().is_empty(), "Traefik was not restarted: {survivors:?}");
    wait_until_healthy(stage)
}

/// Checks that a private image is pulled only with `[[k3s.registry]]`, and that no request fails
/// while K3s restarts for the credentials.
fn check_private_image(stage: &mut Stage, browser: &Browser) -> Result {
    let image = format!("{}/app:2", private_registry::HOST);
    private_registry::push(stage, "lab.invalid/app:2", &image)?;
    stage.lab.sh("node1", &format!("kubectl run anonymous --image={image}"))?;
    wait_for("the registry to reject a pull", seconds(60), seconds(2), || {
        let pod = stage.lab.sh("node1", "kubectl get pod anonymous -o jsonpath={..state}")?;
        ensure!(pod.contains("pull access denied"), "the pod's state is {pod}");
        Ok(())
    })?;
    stage.lab.sh("node1", "kubectl delete pod anonymous --wait=false")?;
    private_registry::add_to_inventory(stage)?;
    stage.workdir.edit("lab.invalid/app:2", &image)?;
    check_rolling_release(stage, browser)
}

/// Cuts the power of the node that announces the ingress VIP. Returns the page's downtime and the
/// time until all pods run on the other nodes, in seconds.
fn measure_node_loss(stage: &mut Stage, browser: &Browser) -> Result<(f64, f64)> {
    let lost = stage.lab.sh("node1", PRINT_ANNOUNCER)?;
    let survivor = NODES.into_iter().find(|node| *node != lost).ok_or("no other node")?;
    let poller = browser.start_polling(stage, PAGE)?;
    std::thread::sleep(seconds(3));
    stage.lab.control(&["kill", &lost])?;
    let start = Instant::now();
    wait_for("all pods on the other nodes", seconds(180), seconds(3), || {
        let nodes = stage.lab.sh(survivor, PRINT_READY_ENDPOINTS)?;
        let has_moved = nodes.split_whitespace().count() == POD_COUNT && !nodes.contains(&lost);
        ensure!(has_moved, "without {lost}, the ready pods are on: {nodes}");
        Ok(())
    })?;
    let moved_secs = start.elapsed().as_secs_f64();
    // The poller measures the time between two pages, so it would miss an outage that never ends.
    wait_for_version(stage, browser, 2)?;
    let gap = poller.finish()?.gap;
    ensure!(gap < 30.0, "no page for {gap:.1} s without {lost}");
    stage.lab.control(&["boot", &lost])?;
    wait_until_healthy(stage)?;
    Ok((gap, moved_secs))
}

fn check_ingress(stage: &mut Stage) -> Result<String> {
    write_inventory(stage)?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?.took.as_secs_f64();
    let browser = Browser::new(stage, &["node1", "node2"])?;
    wait_for_version(stage, &browser, 1)?;
    stage.expect_converged()?;
    let snapshot = stage.lab.sh("node1", SAVE_SNAPSHOT)?;
    stage.workdir.edit("lab.invalid/app:1", "lab.invalid/app:2")?;
    check_rolling_release(stage, &browser)?;
    check_restore(stage, &browser, snapshot.trim())?;
    check_private_image(stage, &browser)?;
    let (gap, moved_secs) = measure_node_loss(stage, &browser)?;
    stage.expect_converged()?;
    Ok(format!(
        "applied in {applied:.0} s; 0 failed in two releases; without a node {gap:.1} s, pods moved in {moved_secs:.0} s"
    ))
}
