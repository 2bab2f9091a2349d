//! Checks of the edge's certificates, routes and HTTP options, and of the firewall in front of the nodes.

use super::operations::wait_for_series;
use super::releases::expect_failed_apply;
use super::site::{Site, TSIG_SECRET, apply, set_secret, trust};
use crate::command::{Result, ensure, wait_for};
use crate::lab::{address, repository_root, seconds};
use crate::operator_dir::read;
use crate::stage::Stage;
use crate::test_certificate::TestCertificate;

/// A route to a plain HTTP server on the NAS.
const ROUTE: &str = r#"[[route]]
name = "files"
names = ["shop.example.org"]
path = "/files"
upstreams = ["192.168.15.50:8000"]
health = "/files/"
rate_limit = 2
cors_origins = ["https://www.example.org"]
sticky = true

[[app]]
"#;
const SERVE_FILES: &str = "mkdir -p /srv/www/files && echo files >/srv/www/files/index.html &&
    systemd-run -q busybox httpd -f -p 8000 -h /srv/www";

/// Replaces the example's Cloudflare zone with the name server on the NAS.
pub(super) fn use_lab_dns(stage: &mut Stage) -> Result {
    let server = format!("dns_server = \"{}\"\ndns_key_name = \"acme\"", address("nas"));
    stage
        .workdir
        .edit("[edge]\n", &format!("[edge]\ndns_provider = \"rfc2136\"\n{server}\ndns_propagation = 1\n"))?;
    set_secret(stage, "dns-token", TSIG_SECRET)
}

pub(super) fn check_every_node_has_a_certificate(stage: &Stage, site: &Site) -> Result {
    ["node1", "node2"].into_iter().try_for_each(|node| {
        site.curl(stage, "/", &["--connect-to", &format!("::{}:", address(node))])?.ok().map(drop)
    })
}

/// Deletes the data of the edge on all its nodes, whose certificates must then be issued again.
pub(super) fn check_lost_certificates_are_issued_again(stage: &mut Stage, site: &Site) -> Result {
    let serial = |stage: &Stage| -> Result<String> {
        let chain = site.curl(stage, "/", &["-o", "/dev/null", "-w", "%{certs}"])?.ok()?.stdout;
        chain.lines().find(|line| line.starts_with("Serial Number")).map(str::to_owned).ok_or(chain)
    };
    let before = serial(stage)?;
    stage.lab.on_all(&["node1", "node2"], "rm -r /var/lib/hacluster-edge")?;
    apply(stage)?;
    wait_for("a new certificate", seconds(120), seconds(2), || {
        ensure!(serial(stage)? != before, "still {before}");
        check_every_node_has_a_certificate(stage, site)
    })
}

/// Checks that the proxy exports each of its metrics that the alerts and the dashboard use.
pub(super) fn check_metrics(stage: &Stage, proxy: &str) -> Result {
    // A proxy exports a counter only after its first request, and either node can have the VIP.
    let exported =
        stage.lab.on_all(&["node1", "node2"], "curl -qfsS http://127.0.0.1:8405/metrics")?.concat();
    let playbooks = repository_root().join("playbooks");
    let queries = read(&playbooks.join("edge-metrics.toml"))? + &read(&playbooks.join("dashboards.toml"))?;
    let selectors = queries.split("{job=\"edge\"");
    let names = selectors.filter_map(|before| before.rsplit([' ', '(']).next());
    let names: Vec<&str> = names.filter(|name| name.starts_with(proxy)).collect();
    let missing: Vec<_> = names.iter().filter(|name| !exported.contains(&format!("\n{name}{{"))).collect();
    ensure!(names.len() > 4 && missing.is_empty(), "{proxy} does not export {missing:?} of {names:?}");
    wait_for_series(stage, r#"sum(up{job="edge"}) == 2 and on() probe_success{job="probe_edge"} == 1"#)
}

pub(super) fn check_routes_and_options(stage: &mut Stage, site: &Site) -> Result {
    stage.lab.sh("nas", SERVE_FILES)?;
    stage.workdir.edit("[[app]]\n", ROUTE)?;
    site.without_failures(stage, |stage| {
        apply(stage)?;
        stage.workdir.edit(".50:8000", ".50:8001")?;
        expect_failed_apply(stage, &["none of its new upstreams is healthy"])?;
        stage.workdir.edit(".50:8001", ".50:8000")?;
        // The refused change has left a reload pending.
        apply(stage)?;
        fail_all_health_checks(stage)
    })?;
    let headers = |path| {
        Ok::<_, String>(
            site.curl(stage, path, &["-i", "-H", "Origin: https://www.example.org"])?.ok()?.stdout,
        )
    };
    let responses = (headers("/")? + &headers("/files/")?).to_lowercase();
    for expected in
        ["strict-transport-security", "allow-origin: https://www.", "route-files-instance=", "\nfiles\n"]
    {
        ensure!(responses.contains(expected), "no {expected:?} in {responses}");
    }
    let burst = site.curl(stage, "/files/?[1-30]", &[])?.stderr;
    ensure!(burst.contains("429"), "the rate limit rejected none of 30 requests: {burst}");
    // The route would be unhealthy after the power cut, which leaves the NAS off.
    stage.workdir.edit(ROUTE, "[[app]]\n")?;
    apply(stage)?;
    check_lost_routes_are_repaired(stage, site)
}

/// Makes every server of the application fail its health check until the edge has noticed that.
fn fail_all_health_checks(stage: &Stage) -> Result {
    let in_app = |command: &str| {
        stage
            .lab
            .on_all(&["node1", "node2"], &format!("hacluster-app exec web busybox {command} /tmp/www/health"))
    };
    in_app("rm")?;
    let noticed = wait_for("failed health checks", seconds(20), seconds(1), || {
        stage.lab.on_all(&["node1", "node2"], r#"hacluster-edge report | grep -F '"app-web": []'"#)
    });
    in_app("touch").and(noticed).map(drop)
}

/// Checks that routes which Traefik has dropped are drift, and that `apply` loads them again.
fn check_lost_routes_are_repaired(stage: &mut Stage, site: &Site) -> Result {
    // Traefik would reject an empty file and keep its routes.
    let no_routes = "{http: {middlewares: {other: {retry: {attempts: 1}}}}}";
    stage.lab.sh("node2", &format!("echo '{no_routes}' >/run/hacluster-edge/traefik/routes.yml; sleep 3"))?;
    stage.expect(2, &["drift-check"])?;
    apply(stage)?;
    check_every_node_has_a_certificate(stage, site)
}

/// Checks that a certificate for another name is refused, and that the right one is served.
pub(super) fn check_provided_certificate(stage: &mut Stage, site: &Site) -> Result {
    let keys = "certificate = \"provided\"\ntls_certificate = \"secret://crt\"\ntls_key = \"secret://key\"";
    stage.workdir.edit("[edge]\n", &format!("[edge]\n{keys}\n"))?;
    for name in ["other.example", site.host_name] {
        let tls = TestCertificate::new(&stage.workdir.path(""), name, &format!("DNS:{name}"))?;
        set_secret(stage, "crt", &read(&tls.certificate)?)?;
        set_secret(stage, "key", &read(&tls.key)?)?;
        if name == site.host_name {
            apply(stage)?;
            trust(stage, &read(&tls.ca_file)?)?;
        } else {
            expect_failed_apply(stage, &["the certificate does not cover"])?;
        }
        check_every_node_has_a_certificate(stage, site)?;
    }
    Ok(())
}

/// Checks `cluster.min_tls_version`, `[[firewall.restrict]]` and the firewall in front of a published port.
pub(super) fn check_tls_versions_and_tiers(stage: &Stage, site: &Site) -> Result {
    ensure!(site.curl(stage, "/", &["--tls-max", "1.2"])?.status == 35, "the edge accepts TLS 1.2");
    for server in ["5432 -starttls postgres", "6432 -starttls postgres", "6379"] {
        let connect = format!("openssl s_client -connect {}:{server} </dev/null", address("node1"));
        stage.lab.sh("node2", &format!("{connect} -tls1_3 && ! {connect} -tls1_2"))?;
    }
    let image = "192.168.15.50:5000/backend:1.0";
    stage.lab.sh("node3", &format!("docker run -d --rm -e PORT=80 -p 8080:80 {image}"))?;
    for (port, is_open) in [(22, true), (5432, false), (6432, false), (8080, false)] {
        let connect = format!("exec 3<>/dev/tcp/{}/{port}", address("node3"));
        let status =
            stage.lab.in_network(seconds(10), &["timeout", "2", "bash", "-c", &connect]).run()?.status;
        ensure!((status == 0) == is_open, "connecting to port {port} from the LAN exits with {status}");
    }
    stage.lab.sh("node3", &format!("curl -qfsS http://{}:8080/health", address("node3"))).map(drop)
}
