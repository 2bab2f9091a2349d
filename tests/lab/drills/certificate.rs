//! Tests HTTPS with a certificate from a public CA, using cert-manager and Traefik in Kubernetes.
//! Renewal must not fail any request, and an issued certificate must work without Internet access.

use crate::artifacts::Program;
use crate::asker::{Browser, Page};
use crate::command::{Result, ensure, wait_for};
use crate::internet::{ADDRESS, Internet, TOKEN};
use crate::kubernetes;
use crate::lab::{NODES, seconds};
use crate::product::read;
use crate::runner::{Drill, Tier};
use crate::signed::Signed;
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "public-certificate",
    cases: &[],
    tier: Tier::Artifacts,
    ground: Ground::Carriers,
    disturbs: true,
    expected: "a public authority signs, nobody notices a renewal, and HTTPS is back after a power cut without the Internet; then a certificate of our own",
    run: certificate,
}];

const IMAGES: [&str; 7] = [
    "docker.io/library/traefik:v3.7.15",
    "quay.io/jetstack/cert-manager-cainjector:v1.21.1",
    "quay.io/jetstack/cert-manager-controller:v1.21.1",
    "quay.io/jetstack/cert-manager-webhook:v1.21.1",
    "quay.io/metallb/controller:v0.16.1",
    "quay.io/metallb/speaker:v0.16.1",
    "lab.invalid/app:1",
];

const PAGE: Page<'_> = Page { name: "app.ailakshya.in", path: "/healthz" };

/// Inventory tables for an application behind the ingress. Two nodes serve DNS and forward other
/// names to the simulated Internet.
const MORE: &str = r#"
[metallb]

[ingress]
hostnames   = ["app.ailakshya.in"]
certificate = "dns01"

[dns]
resolver = "dnsmasq"
upstream = ["ADDRESS"]

[[app]]
names  = ["app.ailakshya.in"]
image  = "lab.invalid/app:1"
health = "/healthz"
"#;

/// A script that triggers a renewal in the same way as `cmctl renew`.
const RENEW: &str = r#"now=$(date -u +%Y-%m-%dT%H:%M:%SZ)
kubectl -n ingress patch certificate ingress --subresource=status --type=merge -p "{\"status\": {\"conditions\": [
  {\"type\": \"Issuing\", \"status\": \"True\", \"reason\": \"Drill\", \"message\": \"renewed\", \"lastTransitionTime\": \"$now\"}]}}""#;

/// A script that prints the serial number of the certificate that Traefik uses.
const SERIAL: &str = "kubectl -n ingress get secret ingress-certificate -o 'jsonpath={.data.tls\\.crt}' \
    | base64 -d | openssl x509 -noout -serial";

fn inventory(stage: &Stage) -> Result {
    let servers = Program::all("k3s")?;
    kubernetes::playbook(stage, &servers, &IMAGES)?;
    Program::all("manifest")?.iter().try_for_each(|manifest| manifest.bundle(&stage.folder))?;
    super::k3s::inventory(stage, &servers[0].version)?;
    stage.folder.edit("[vip]\n", "[vip]\ningress    = \"192.168.15.100\"\n")?;
    stage.folder.edit("[k3s]\n", "[k3s]\nnameservers = [\"192.168.15.101\", \"192.168.15.102\"]\n")?;
    stage.folder.edit("[firewall]\n", &format!("[firewall]\n{}", MORE.replace("ADDRESS", ADDRESS)))
}

fn answers(stage: &Stage, browser: &Browser) -> Result {
    wait_for("the page", seconds(240), seconds(1), || browser.fetch(stage, PAGE).map(drop))
}

fn renewed(stage: &Stage, browser: &Browser) -> Result {
    let old = stage.lab.sh("node1", SERIAL)?;
    let asker = browser.ask(stage, PAGE)?;
    stage.lab.sh("node1", RENEW)?;
    wait_for("another certificate", seconds(120), seconds(1), || {
        let new = stage.lab.sh("node1", SERIAL)?;
        ensure!(new != old, "still {old}");
        Ok(())
    })?;
    std::thread::sleep(seconds(5));
    let seen = asker.finish()?;
    ensure!(seen.failed == 0, "{} requests failed at the renewal", seen.failed);
    Ok(())
}

/// Switches to an operator-provided certificate and then replaces it. Traefik must pick up the
/// replacement without an `apply`.
fn provided(stage: &mut Stage) -> Result {
    stage.folder.edit("certificate = \"dns01\"", "certificate = \"provided\"")?;
    let refused = stage.expect(1, &["apply", "--auto-approve"])?.both();
    ensure!(refused.contains("no certificate with its key"), "{refused}");
    for name in ["first", "second"] {
        let own = Signed::new(&stage.folder.path("."), name, &format!("DNS:{}", PAGE.name))?;
        let (certificate, key) = (read(&own.certificate)?, read(&own.key)?);
        let put = format!(
            "mkdir -p /etc/hacluster/ingress && cd /etc/hacluster/ingress && umask 027
            cat >tls.key <<'end'\n{key}end\ncat >tls.crt <<'end'\n{certificate}end"
        );
        stage.lab.on_all(&NODES, &put)?;
        if name == "first" {
            stage.expect(0, &["apply", "--auto-approve"])?;
        }
        answers(stage, &Browser::trusting(stage, &["node1", "node2"], &read(&own.authority)?)?)?;
    }
    stage.expect_converged()?;
    wait_for("an end of cert-manager", seconds(60), seconds(1), || {
        let left = stage.lab.sh("node1", "kubectl get namespace cert-manager --ignore-not-found -o name")?;
        ensure!(left.is_empty(), "{left}");
        Ok(())
    })
}

fn certificate(stage: &mut Stage) -> Result<String> {
    let internet = Internet::start(stage)?;
    inventory(stage)?;
    stage.expect(0, &["secrets", "init"])?;
    stage.told(&["secrets", "set", "cloudflare-dns"], TOKEN)?.ok()?;
    let words = ["apply", "--auto-approve"];
    let applied = stage.folder.hacluster(&stage.lab, seconds(900), &words).run()?.ok()?.took.as_secs_f64();
    let browser = Browser::trusting(stage, &["node1", "node2"], &internet.authority)?;
    answers(stage, &browser)?;
    stage.expect_converged()?;
    let status = stage.expect(0, &["status"])?.stdout;
    ensure!(status.contains("its certificate"), "{status}");
    renewed(stage, &browser)?;
    drop(internet);
    stage.lab.power(&[&["kill"][..], &NODES].concat())?;
    stage.lab.power(&[&["boot"][..], &NODES].concat())?;
    let start = std::time::Instant::now();
    answers(stage, &browser)?;
    let back = start.elapsed().as_secs_f64();
    provided(stage)?;
    Ok(format!("applied in {applied:.0} s; HTTPS again {back:.0} s after a power cut"))
}
