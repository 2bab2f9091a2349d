//! End-to-end drill for the availability of an application's URL.
//!
//! Four hosts run the whole stack: PostgreSQL, Kubernetes, an ingress VIP, HTTPS, DNS, and an
//! application that queries the database.

use std::time::Instant;

use crate::artifacts::Artifact;
use crate::browser::{Browser, WebPage};
use crate::command::{POLL_INTERVAL, Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::kubernetes;
use crate::lab::{HOSTS, NODES, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "url",
    cases: &[],
    tier: Tier::Artifacts,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "downtime <= 30 s if any node dies, none during a release, <= 135 s after a power cut",
    run: check_url_availability,
}];

const IMAGES: [&str; 5] = [
    "docker.io/library/traefik:v3.7.15",
    "quay.io/metallb/controller:v0.16.1",
    "quay.io/metallb/speaker:v0.16.1",
    "lab.invalid/app:1",
    "lab.invalid/app:2",
];

const PAGE: WebPage<'_> = WebPage { name: "app.example.org", path: "/db" };
const SHOP_PAGE: WebPage<'_> = WebPage { name: "shop.example.org", path: "/healthz" };

/// The inventory edits, as old and new text, that enable the components which the lab normally
/// disables.
const INVENTORY_EDITS: [(&str, &str); 6] = [
    (
        "[k3s]\nenabled = false",
        "[k3s]\nversion = \"VERSION\"\npin_images = false\ndisable = [\"servicelb\", \"local-storage\"]",
    ),
    ("[metallb]\nenabled = false", "[metallb]"),
    (
        "[ingress]\nenabled = false",
        "[ingress]\nhostnames = [\"app.example.org\", \"shop.example.org\"]\ncertificate = \"self-signed\"",
    ),
    ("names    = [\"app.example.org\"]\n", ""),
    (
        "[app]\nenabled = false\nimage   = \"example.org/app:1\"",
        "[[app]]\nnames = [\"app.example.org\"]\nimage = \"lab.invalid/app:1\"\nhealth = \"/healthz\"\n\
         database = \"app\"\nvolumes = { \"/uploads\" = \"nas:/mnt/tank/uploads\" }\n\n\
         [[app]]\nname = \"shop\"\nnames = [\"shop.example.org\"]\nimage = \"lab.invalid/app:1\"\n\
         health = \"/healthz\"\nreplicas = 2\nmax_replicas = 4\n\n\
         [[postgres.user]]\nname = \"app\"\n\n[[postgres.database]]\nname = \"app\"\nowner = \"app\"",
    ),
    ("[manifests]\nenabled = false", "[manifests]\nfiles = [\"notes.yaml\"]"),
];

const NOTES: &str = "apiVersion: v1
kind: ConfigMap
metadata:
  name: notes
  namespace: shop
data:
  database: {{ vip.database }}
";

/// The recovery milestones after a power cut: a name, the target in seconds, and a script that
/// checks the milestone from a node.
const MILESTONES: [(&str, u32, &str); 5] = [
    ("network", 30, "for node in node2 node3; do : </dev/tcp/$node/22; done"),
    ("PostgreSQL", 45, "for node in node1 node2 node3; do pg_isready -h $node; done"),
    ("leader", 60, "curl -skf -m 2 https://{node1,node2,node3}:8008/primary -w '%{http_code}' | grep -q 200"),
    ("its address", 75, "pg_isready -h 192.168.15.200"),
    ("Kubernetes", 90, "kubectl --request-timeout=2s get --raw /readyz"),
];
const MAX_URL_RECOVERY_SECS: u32 = 135;

fn write_full_stack_inventory(stage: &Stage, server: &Artifact) -> Result {
    stage.workdir.write_inventory(&stage.lab)?;
    std::fs::create_dir_all(stage.workdir.path("templates")).map_err(|e| e.to_string())?;
    stage.workdir.write("templates/notes.yaml", NOTES)?;
    INVENTORY_EDITS
        .iter()
        .try_for_each(|(from, to)| stage.workdir.edit(from, &to.replace("VERSION", &server.version)))
}

/// Waits until the application serves a page from the primary database.
fn wait_for_page(stage: &Stage, browser: &Browser) -> Result {
    wait_for("the page from the database", seconds(420), seconds(1), || {
        let body = browser.fetch(stage, PAGE)?;
        ensure!(body.contains("in_recovery=false"), "the application queried a standby: {body}");
        Ok(())
    })
}

fn wait_until_healthy(stage: &Stage) -> Result {
    wait_for("all members are healthy", seconds(240), seconds(2), || {
        stage.workdir.hacluster(&stage.lab, seconds(30), &["status"]).run()?.ok().map(drop)
    })
}

/// Cuts the power of `node` and returns the page's downtime in seconds.
fn measure_node_loss(stage: &Stage, browser: &Browser, node: &str) -> Result<f64> {
    let poller = browser.start_polling(stage, PAGE)?;
    std::thread::sleep(seconds(5));
    stage.lab.control(&["kill", node])?;
    std::thread::sleep(seconds(60));
    let stats = poller.finish()?;
    ensure!(stats.gap < 30.0, "no page for {:.1} s without {node}", stats.gap);
    stage.lab.control(&["boot", node])?;
    wait_until_healthy(stage)?;
    Ok(stats.gap)
}

/// Cuts the power of all hosts and boots them without Internet access, the NAS last.
///
/// Returns the measured and the target seconds of each milestone. Only the target for the URL is
/// enforced.
fn measure_full_power_cut(stage: &Stage, browser: &Browser) -> Result<String> {
    stage.lab.control(&[&["kill"][..], &HOSTS].concat())?;
    let start = Instant::now();
    stage.lab.control(&[&["boot"][..], &NODES].concat())?;
    let mut timings = Vec::new();
    let mut record = |milestone: &str, target: u32| {
        let took = start.elapsed().as_secs_f64();
        timings.push(format!("{milestone} {took:.0} of {target}"));
        took
    };
    for (milestone, target, script) in MILESTONES {
        let script = format!("set -e; {script}");
        wait_for(milestone, seconds(240), POLL_INTERVAL, || {
            stage.lab.command(seconds(10), &["sh", "node1", "bash", "-s"]).stdin(&*script).run()?.ok()
        })?;
        record(milestone, target);
    }
    wait_for_page(stage, browser)?;
    let url_secs = record("URL", MAX_URL_RECOVERY_SECS);
    ensure!(
        url_secs < f64::from(MAX_URL_RECOVERY_SECS),
        "the URL was promised after {MAX_URL_RECOVERY_SECS} s: {}",
        timings.join(", ")
    );
    stage.lab.control(&["boot", "nas"])?;
    wait_until_healthy(stage)?;
    Ok(timings.join(", "))
}

/// Checks that the shop application scales up under load.
fn check_autoscaling(stage: &Stage) -> Result {
    let name = format!("{}:443:192.168.15.100", SHOP_PAGE.name);
    let url_range = format!("https://{}{}?[1-99999999]", SHOP_PAGE.name, SHOP_PAGE.path);
    let load_command = ["curl", "-qsk", "-o", "/dev/null", "--resolve", &name, &url_range];
    let _busy = stage.lab.in_network(seconds(300), &load_command).start()?;
    wait_for("more than two pods of the shop", seconds(240), seconds(2), || {
        let ready = "kubectl -n shop get deployment shop -o jsonpath={.status.readyReplicas}";
        let ready = stage.lab.sh("node1", ready)?;
        ensure!(ready.trim().parse().is_ok_and(|pods: u8| pods > 2), "ready: {ready:?}");
        Ok(())
    })
}

/// Checks that no request fails while a new image is rolled out.
fn check_rolling_release(stage: &mut Stage, browser: &Browser) -> Result {
    let poller = browser.start_polling(stage, PAGE)?;
    stage.workdir.edit(
        "lab.invalid/app:1\"\nhealth = \"/healthz\"\ndatabase",
        "lab.invalid/app:2\"\nhealth = \"/healthz\"\ndatabase",
    )?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let stats = poller.finish()?;
    ensure!(stats.failed == 0, "{} requests failed at a release", stats.failed);
    Ok(())
}

fn check_url_availability(stage: &mut Stage) -> Result<String> {
    let servers = Artifact::all_named("k3s")?;
    let newest = servers.last().ok_or("no K3s")?;
    kubernetes::write_playbook(stage, &servers, &IMAGES)?;
    Artifact::all_named("manifest")?
        .iter()
        .try_for_each(|manifest| manifest.add_to_bundle(&stage.workdir))?;
    write_full_stack_inventory(stage, newest)?;
    stage.lab.on_all(&NODES, include_str!("../apps/fake_nfs.sh"))?;
    let args = ["apply", "--auto-approve"];
    let applied = stage.workdir.hacluster(&stage.lab, seconds(900), &args).run()?.ok()?;
    let browser = Browser::new(stage, &["node1", "node2"])?;
    wait_for_page(stage, &browser)?;
    browser.fetch(stage, SHOP_PAGE)?;
    let notes = stage.lab.sh("node3", "kubectl -n shop get configmap notes -o jsonpath={.data.database}")?;
    ensure!(notes == "192.168.15.200", "the custom manifest contains {notes:?}");
    stage.lab.on_all(&NODES, "grep 'kubernetes.io~nfs/share-1 ' /proc/mounts")?;
    stage.expect_converged()?;
    super::readonly::ensure_nothing_written(stage)?;
    let (speed, _) = super::speed::benchmark_plan(stage)?;
    check_autoscaling(stage)?;

    let gaps =
        NODES.iter().map(|node| measure_node_loss(stage, &browser, node).map(|gap| format!("{gap:.1}")));
    let gaps = gaps.collect::<Result<Vec<_>>>()?.join(", ");
    check_rolling_release(stage, &browser)?;
    let milestones = measure_full_power_cut(stage, &browser)?;
    let applied = applied.took.as_secs_f64();
    Ok(format!(
        "applied in {applied:.0} s; without a node {gaps} s; 0 failed at a release; {milestones}; plan: {speed}"
    ))
}
