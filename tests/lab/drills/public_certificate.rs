//! Tests HTTPS with a certificate from a public CA, using cert-manager and Traefik in Kubernetes.
//! Renewal must not fail any request, and an issued certificate must work without Internet access.

use crate::artifacts::Artifact;
use crate::browser::{Browser, WebPage};
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::internet::{ADDRESS, MockInternet, TOKEN};
use crate::kubernetes;
use crate::lab::{NODES, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::test_certificate::TestCertificate;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "public-certificate",
    cases: &[],
    tier: Tier::Artifacts,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "a public CA signs, renewal causes no errors, and HTTPS survives a power cut without Internet access; then a custom certificate",
    run: serves_public_certificate,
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

const PAGE: WebPage<'_> = WebPage { name: "app.example.org", path: "/healthz" };

/// Inventory tables for an application behind the ingress. Two nodes serve DNS and forward other
/// names to the simulated Internet.
const EXTRA_INVENTORY: &str = r#"
[metallb]

[ingress]
hostnames   = ["app.example.org"]
certificate = "dns01"
dns_resolvers = []

[dns]
resolver = "dnsmasq"
upstream = ["ADDRESS"]

[[app]]
names  = ["app.example.org"]
image  = "lab.invalid/app:1"
health = "/healthz"
"#;

/// A script that triggers a renewal in the same way as `cmctl renew`.
const RENEW: &str = r#"now=$(date -u +%Y-%m-%dT%H:%M:%SZ)
kubectl -n ingress patch certificate ingress --subresource=status --type=merge -p "{\"status\": {\"conditions\": [
  {\"type\": \"Issuing\", \"status\": \"True\", \"reason\": \"Drill\", \"message\": \"renewed\", \"lastTransitionTime\": \"$now\"}]}}""#;

/// A script that prints the serial number of the certificate that Traefik uses.
const PRINT_SERIAL: &str = "kubectl -n ingress get secret ingress-certificate -o 'jsonpath={.data.tls\\.crt}' \
    | base64 -d | openssl x509 -noout -serial";

fn write_inventory(stage: &Stage) -> Result {
    let servers = Artifact::all_named("k3s")?;
    kubernetes::write_playbook(stage, &servers, &IMAGES)?;
    Artifact::all_named("manifest")?
        .iter()
        .try_for_each(|manifest| manifest.add_to_bundle(&stage.workdir))?;
    super::k3s::write_k3s_inventory(stage, &servers[0].version)?;
    stage.workdir.edit("[vip]\n", "[vip]\ningress    = \"192.168.15.100\"\n")?;
    stage.workdir.edit(
        "[k3s]\n",
        "[k3s]\npin_images = false\nnameservers = [\"192.168.15.101\", \"192.168.15.102\"]\n",
    )?;
    stage
        .workdir
        .edit("[firewall]\n", &format!("[firewall]\n{}", EXTRA_INVENTORY.replace("ADDRESS", ADDRESS)))
}

fn wait_for_page(stage: &Stage, browser: &Browser) -> Result {
    wait_for("the page", seconds(240), seconds(1), || browser.fetch(stage, PAGE).map(drop))
}

fn check_renewal(stage: &Stage, browser: &Browser) -> Result {
    let old = stage.lab.sh("node1", PRINT_SERIAL)?;
    let poller = browser.start_polling(stage, PAGE)?;
    stage.lab.sh("node1", RENEW)?;
    wait_for("another certificate", seconds(120), seconds(1), || {
        let new = stage.lab.sh("node1", PRINT_SERIAL)?;
        ensure!(new != old, "still {old}");
        Ok(())
    })?;
    std::thread::sleep(seconds(5));
    let summary = poller.finish()?;
    ensure!(summary.failed == 0, "{} requests failed at the renewal", summary.failed);
    Ok(())
}

/// Switches to an operator-provided certificate and then replaces it. Traefik must pick up the
/// replacement without an `apply`.
fn check_provided_certificate(stage: &mut Stage) -> Result {
    stage.workdir.edit("certificate = \"dns01\"", "certificate = \"provided\"")?;
    let refused = stage.expect(1, &["apply", "--auto-approve"])?.combined();
    ensure!(refused.contains("no certificate with a matching key"), "{refused}");
    for name in ["first", "second"] {
        let tls = TestCertificate::new(&stage.workdir.path("."), name, &format!("DNS:{}", PAGE.name))?;
        let (certificate, key) = (read(&tls.certificate)?, read(&tls.key)?);
        let script = format!(
            "mkdir -p /etc/hacluster/ingress && cd /etc/hacluster/ingress && umask 027
            cat >tls.key <<'end'\n{key}end\ncat >tls.crt <<'end'\n{certificate}end"
        );
        stage.lab.on_all(&NODES, &script)?;
        if name == "first" {
            stage.expect(0, &["apply", "--auto-approve"])?;
        }
        wait_for_page(stage, &Browser::trusting(stage, &["node1", "node2"], &read(&tls.ca_file)?)?)?;
    }
    stage.expect_converged()?;
    wait_for("an end of cert-manager", seconds(60), seconds(1), || {
        let remaining =
            stage.lab.sh("node1", "kubectl get namespace cert-manager --ignore-not-found -o name")?;
        ensure!(remaining.is_empty(), "{remaining}");
        Ok(())
    })
}

fn serves_public_certificate(stage: &mut Stage) -> Result<String> {
    let internet = MockInternet::start(stage)?;
    write_inventory(stage)?;
    stage.expect(0, &["secrets", "init"])?;
    stage.hacluster_with_stdin(&["secrets", "set", "cloudflare-dns"], TOKEN)?.ok()?;
    let args = ["apply", "--auto-approve"];
    let applied = stage.workdir.hacluster(&stage.lab, seconds(900), &args).run()?.ok()?.took.as_secs_f64();
    let browser = Browser::trusting(stage, &["node1", "node2"], &internet.ca_pem)?;
    wait_for_page(stage, &browser)?;
    stage.expect_converged()?;
    let status = stage.expect(0, &["status"])?.stdout;
    ensure!(status.lines().any(|line| line.starts_with("ingress cert ")), "{status}");
    check_renewal(stage, &browser)?;
    drop(internet);
    stage.lab.control(&[&["kill"][..], &NODES].concat())?;
    stage.lab.control(&[&["boot"][..], &NODES].concat())?;
    let start = std::time::Instant::now();
    wait_for_page(stage, &browser)?;
    let recovery_seconds = start.elapsed().as_secs_f64();
    check_provided_certificate(stage)?;
    Ok(format!("applied in {applied:.0} s; HTTPS again {recovery_seconds:.0} s after a power cut"))
}
