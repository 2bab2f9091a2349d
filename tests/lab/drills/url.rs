//! End-to-end drill for the availability of an application's URL.
//!
//! Four hosts run the whole stack: PostgreSQL, Kubernetes, an ingress VIP, HTTPS, DNS, and an
//! application that queries the database.

use std::time::Instant;

use crate::artifacts::Program;
use crate::asker::{Browser, Page};
use crate::command::{Result, ensure, wait_for};
use crate::kubernetes;
use crate::lab::{HOSTS, NODES, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "url",
    cases: &[],
    tier: Tier::Artifacts,
    ground: Ground::Carriers,
    disturbs: true,
    expected: "no more than 30 s without the page whichever node dies, none at a release, back 2:15 after a power cut",
    run: url,
}];

const IMAGES: [&str; 5] = [
    "docker.io/library/traefik:v3.7.15",
    "quay.io/metallb/controller:v0.16.1",
    "quay.io/metallb/speaker:v0.16.1",
    "lab.invalid/app:1",
    "lab.invalid/app:2",
];

const PAGE: Page<'_> = Page { name: "app.ailakshya.in", path: "/db" };
const SECOND: Page<'_> = Page { name: "shop.ailakshya.in", path: "/healthz" };

/// The inventory edits, as old and new text, that enable the components which the lab normally
/// disables.
const ASKED: [(&str, &str); 6] = [
    ("[k3s]\nenabled = false", "[k3s]\nversion = \"VERSION\"\ndisable = [\"servicelb\", \"local-storage\"]"),
    ("[metallb]\nenabled = false", "[metallb]"),
    (
        "[ingress]\nenabled = false",
        "[ingress]\nhostnames = [\"app.ailakshya.in\", \"shop.ailakshya.in\"]\ncertificate = \"self-signed\"",
    ),
    ("names    = [\"app.ailakshya.in\"]\n", ""),
    (
        "[app]\nenabled = false\nimage   = \"example.org/app:1\"",
        "[[app]]\nnames = [\"app.ailakshya.in\"]\nimage = \"lab.invalid/app:1\"\nhealth = \"/healthz\"\n\
         database = \"app\"\nvolumes = { \"/uploads\" = \"nas:/mnt/tank/uploads\" }\n\n\
         [[app]]\nname = \"shop\"\nnames = [\"shop.ailakshya.in\"]\nimage = \"lab.invalid/app:1\"\n\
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

/// A script that replaces `mount.nfs` with a bind mount of a local directory, because the lab's
/// kernel may lack NFS.
const SHARE: &str = r#"cat >/usr/local/sbin/mount.nfs <<'END'
#!/bin/sh
mkdir -p "/srv/$1" && exec mount --bind "/srv/$1" "$2"
END
chmod +x /usr/local/sbin/mount.nfs
dpkg-divert --quiet --local --rename --divert /usr/sbin/mount.nfs.real --add /usr/sbin/mount.nfs
ln -sf /usr/local/sbin/mount.nfs /usr/sbin/mount.nfs"#;

/// The recovery milestones after a power cut: a name, the target in seconds, and a script that
/// checks the milestone from a node.
const MARKS: [(&str, u32, &str); 5] = [
    ("network", 30, "for node in node2 node3; do : </dev/tcp/$node/22; done"),
    ("PostgreSQL", 45, "for node in node1 node2 node3; do pg_isready -h $node; done"),
    ("leader", 60, "curl -skf -m 2 https://{node1,node2,node3}:8008/primary -w '%{http_code}' | grep -q 200"),
    ("its address", 75, "pg_isready -h 192.168.15.200"),
    ("Kubernetes", 90, "kubectl --request-timeout=2s get --raw /readyz"),
];
const URL: u32 = 135;

fn inventory(stage: &Stage, server: &Program) -> Result {
    stage.folder.write_inventory(&stage.lab)?;
    std::fs::create_dir_all(stage.folder.path("templates")).map_err(|e| e.to_string())?;
    stage.folder.write("templates/notes.yaml", NOTES)?;
    ASKED.iter().try_for_each(|(from, to)| stage.folder.edit(from, &to.replace("VERSION", &server.version)))
}

/// Waits until the application serves a page from the primary database.
fn answers(stage: &Stage, browser: &Browser) -> Result {
    wait_for("the page from the database", seconds(420), seconds(1), || {
        let said = browser.fetch(stage, PAGE)?;
        ensure!(said.contains("in_recovery=false"), "the application asked a standby: {said}");
        Ok(())
    })
}

fn well(stage: &Stage) -> Result {
    wait_for("all are well", seconds(240), seconds(2), || {
        stage.folder.hacluster(&stage.lab, seconds(30), &["status"]).run()?.ok().map(drop)
    })
}

/// Cuts the power of `node` and returns the page's downtime in seconds.
fn lost(stage: &Stage, browser: &Browser, node: &str) -> Result<f64> {
    let asker = browser.ask(stage, PAGE)?;
    std::thread::sleep(seconds(5));
    stage.lab.power(&["kill", node])?;
    std::thread::sleep(seconds(60));
    let seen = asker.finish()?;
    ensure!(seen.gap < 30.0, "no page for {:.1} s without {node}", seen.gap);
    stage.lab.power(&["boot", node])?;
    well(stage)?;
    Ok(seen.gap)
}

/// Cuts the power of all hosts and boots them without Internet access, the NAS last.
///
/// Returns the measured and the target seconds of each milestone. Only the target for the URL is
/// enforced.
fn power_cut(stage: &Stage, browser: &Browser) -> Result<String> {
    stage.lab.power(&[&["kill"][..], &HOSTS].concat())?;
    let start = Instant::now();
    stage.lab.power(&[&["boot"][..], &NODES].concat())?;
    let mut seen = Vec::new();
    let mut mark = |what: &str, promised: u32| {
        let took = start.elapsed().as_secs_f64();
        seen.push(format!("{what} {took:.0} of {promised}"));
        took
    };
    for (what, promised, look) in MARKS {
        let look = format!("set -e; {look}");
        wait_for(what, seconds(240), seconds(0), || {
            stage.lab.command(seconds(10), &["sh", "node1", "bash", "-s"]).stdin(&*look).run()?.ok()
        })?;
        mark(what, promised);
    }
    answers(stage, browser)?;
    let back = mark("URL", URL);
    ensure!(back < f64::from(URL), "the URL was promised after {URL} s: {}", seen.join(", "));
    stage.lab.power(&["boot", "nas"])?;
    well(stage)?;
    Ok(seen.join(", "))
}

/// Checks that the shop application scales up under load.
fn scaled(stage: &Stage) -> Result {
    let name = format!("{}:443:192.168.15.100", SECOND.name);
    let many = format!("https://{}{}?[1-99999999]", SECOND.name, SECOND.path);
    let ask = ["curl", "-qsk", "-o", "/dev/null", "--resolve", &name, &many];
    let _busy = stage.lab.inside(seconds(300), &ask).start()?;
    wait_for("more than two pods of the shop", seconds(240), seconds(2), || {
        let ready = "kubectl -n shop get deployment shop -o jsonpath={.status.readyReplicas}";
        let ready = stage.lab.sh("node1", ready)?;
        ensure!(ready.trim().parse().is_ok_and(|pods: u8| pods > 2), "ready: {ready:?}");
        Ok(())
    })
}

/// Checks that no request fails while a new image is rolled out.
fn release(stage: &mut Stage, browser: &Browser) -> Result {
    let asker = browser.ask(stage, PAGE)?;
    stage.folder.edit(
        "lab.invalid/app:1\"\nhealth = \"/healthz\"\ndatabase",
        "lab.invalid/app:2\"\nhealth = \"/healthz\"\ndatabase",
    )?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let seen = asker.finish()?;
    ensure!(seen.failed == 0, "{} requests failed at a release", seen.failed);
    Ok(())
}

fn url(stage: &mut Stage) -> Result<String> {
    let servers = Program::all("k3s")?;
    let newest = servers.last().ok_or("no K3s")?;
    kubernetes::playbook(stage, &servers, &IMAGES)?;
    Program::all("manifest")?.iter().try_for_each(|manifest| manifest.bundle(&stage.folder))?;
    inventory(stage, newest)?;
    stage.lab.on_all(&NODES, SHARE)?;
    let words = ["apply", "--auto-approve"];
    let applied = stage.folder.hacluster(&stage.lab, seconds(900), &words).run()?.ok()?;
    let browser = Browser::new(stage, &["node1", "node2"])?;
    answers(stage, &browser)?;
    browser.fetch(stage, SECOND)?;
    let notes = stage.lab.sh("node3", "kubectl -n shop get configmap notes -o jsonpath={.data.database}")?;
    ensure!(notes == "192.168.15.200", "the manifest of our own says {notes:?}");
    stage.lab.on_all(&NODES, "grep 'kubernetes.io~nfs/share-1 ' /proc/mounts")?;
    stage.expect_converged()?;
    super::readonly::writes_nothing(stage)?;
    let (speed, _) = super::speed::compared(stage)?;
    scaled(stage)?;

    let gaps = NODES.iter().map(|node| lost(stage, &browser, node).map(|gap| format!("{gap:.1}")));
    let gaps = gaps.collect::<Result<Vec<_>>>()?.join(", ");
    release(stage, &browser)?;
    let marks = power_cut(stage, &browser)?;
    let applied = applied.took.as_secs_f64();
    Ok(format!(
        "applied in {applied:.0} s; without a node {gaps} s; 0 failed at a release; {marks}; plan: {speed}"
    ))
}
