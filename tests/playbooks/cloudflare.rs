//! Tests of the script that creates the Cloudflare tunnel and its DNS record, against a mock API
//! and a `kubectl` stub that stores one Secret in a file.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use super::mock_server::MockServer;
use super::{Cluster, example_inventory, without_temporary_files};

const KUBECTL: &str = r#"#!/bin/sh
case "$*" in
*' get secret made-tunnel '*) cat "$KEPT" 2>/dev/null || : ;;
*' get daemonset cloudflared '*) cat "$KEPT.pods" 2>/dev/null || : ;;
'apply '*) cat >"$KEPT"; echo kept >>"$KEPT.log" ;;
*' rollout restart '*) echo restarted >>"$KEPT.log" ;;
*) echo "kubectl does not know: $*" >&2; exit 1 ;;
esac
"#;

const HOSTNAME: &str = "hostname = \"app.example.org\"";

struct CloudflareFixture {
    server: MockServer,
    dir: tempfile::TempDir,
}

impl CloudflareFixture {
    fn new(faults: &[&str]) -> Self {
        let fixture =
            Self { server: MockServer::start("cloudflare.py", faults), dir: tempfile::tempdir().unwrap() };
        fixture.install("kubectl", KUBECTL);
        fixture.configure(HOSTNAME);
        fixture
    }

    fn install(&self, name: &str, text: &str) {
        fs::write(self.dir.path().join(name), text).unwrap();
        fs::set_permissions(self.dir.path().join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Installs the script for an inventory that has `settings` in `[cloudflare]`.
    fn configure(&self, settings: &str) {
        let text = example_inventory("cold-storage.toml").source().text.clone();
        let text = text.replace(&format!("[cloudflare]\n{HOSTNAME}"), &format!("[cloudflare]\n{settings}"));
        let cluster =
            Cluster::from_inventory(hacluster::inventory::parse("cluster.toml", text.as_bytes()).unwrap());
        self.install("cloudflare-tunnel", &cluster.file_text("node1/file:/usr/local/sbin/cloudflare-tunnel"));
    }

    /// Changes the state of the mock API.
    fn control(&self, json: &str) {
        let url = format!("http://127.0.0.1:{}/control", self.server.port);
        let output = Command::new("curl").args(["-qsSf", "-d", json, &url]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    /// Asserts that `check` fails, that `make` succeeds, and that `check` then passes.
    fn assert_converges(&self) {
        assert!(!self.run("check", "right").0);
        assert_eq!(self.run("make", "right"), (true, String::new()));
        assert_eq!(self.run("check", "right"), (true, String::new()));
    }

    fn assert_refused(&self, reason: &str) {
        let (succeeded, stderr) = self.run("make", "right");
        assert!(!succeeded && stderr.contains(reason), "{stderr}");
    }

    /// Runs the script, and returns whether it succeeded and its standard error.
    fn run(&self, action: &str, token: &str) -> (bool, String) {
        let path_of = |name: &str| self.dir.path().join(name);
        fs::write(path_of("login"), format!("header = \"Authorization: Bearer {token}\"\n")).unwrap();
        let path = format!("{}:{}", self.dir.path().display(), std::env::var("PATH").unwrap());
        let mut command = without_temporary_files(self.dir.path());
        command
            .arg(path_of("cloudflare-tunnel"))
            .arg(action)
            .env("PATH", path)
            .env("KEPT", path_of("kept"))
            .env("CLOUDFLARE_LOGIN", path_of("login"));
        let output =
            command.env("CLOUDFLARE_API", format!("http://127.0.0.1:{}", self.server.port)).output().unwrap();
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    }

    fn kubectl_log(&self) -> String {
        read(&self.dir.path().join("kept.log"))
    }
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

#[test]
fn the_tunnel_and_its_record_are_created_once() {
    let mut api = CloudflareFixture::new(&[]);
    assert!(!api.run("check", "right").0, "nothing is there yet");
    assert_eq!(api.run("make", "right"), (true, String::new()));
    assert_eq!(api.server.read_line(), "tunnel hacluster-cold-storage");
    assert_eq!(api.server.read_line(), "record CNAME app.example.org t1.cfargotunnel.com");
    assert_eq!(api.run("check", "right"), (true, String::new()));
    assert_eq!((api.run("make", "right").0, api.kubectl_log().as_str()), (true, "kept\n"));
    // The script's check must pass while the Cloudflare API is unreachable.
    api.server.stop();
    assert!(api.run("check", "right").0);
    fs::remove_file(api.dir.path().join("kept")).unwrap();
    assert!(!api.run("check", "right").0, "the state is unknown, and the cluster has no token");
}

#[test]
fn transient_api_errors_are_retried_and_a_bad_token_is_reported() {
    for fault in ["429", "500"] {
        let busy = CloudflareFixture::new(&["--fault", fault]);
        assert!(busy.run("make", "right").0, "{fault}");
    }
    let api = CloudflareFixture::new(&[]);
    let (succeeded, stderr) = api.run("make", "wrong");
    assert!(!succeeded && stderr.contains("Authentication error"), "{stderr}");
}

#[test]
fn an_existing_foreign_record_is_not_replaced() {
    let api =
        CloudflareFixture::new(&["--record", "TXT=a", "--record", "TXT=b", "--record", "A=203.0.113.7"]);
    let (succeeded, stderr) = api.run("make", "right");
    assert!(
        !succeeded && stderr.contains("app.example.org already has a DNS record: A 203.0.113.7"),
        "{stderr}"
    );
    assert_eq!(api.kubectl_log(), "");
}

#[test]
fn a_name_that_universal_ssl_does_not_cover_needs_another_certificate() {
    let nested = "hostname = \"shop.home.example.org\"";
    let api = CloudflareFixture::new(&[]);
    api.configure(nested);
    api.assert_refused("advanced_certificate");
    api.configure(&format!("{nested}\nadvanced_certificate = true"));
    api.assert_converges();
    // An existing DNS record for a nested host name is accepted even if the inventory declares no Advanced
    // Certificate.
    api.configure(nested);
    assert!(api.run("check", "right").0 && api.run("make", "right").0);
    api.control(r#"{"zone_type": "partial"}"#);
    api.configure("hostname = \"other.home.example.org\"");
    api.assert_converges();
}

#[test]
fn an_outage_of_the_api_is_not_drift() {
    let api = CloudflareFixture::new(&[]);
    api.assert_converges();
    for (status, passes) in [(429, true), (503, true), (403, false)] {
        api.control(&format!(r#"{{"outage": {status}}}"#));
        assert_eq!(api.run("check", "right").0, passes, "{status}");
    }
}

#[test]
fn only_a_refreshed_token_restarts_the_pods() {
    let api = CloudflareFixture::new(&[]);
    api.assert_converges();
    // Simulate the Kubernetes Secret of an earlier release, which holds only the tunnel token.
    let token = data_encoding::BASE64.encode(b"token of t1");
    fs::write(api.dir.path().join("kept"), format!(r#"{{"data": {{"token": "{token}"}}}}"#)).unwrap();
    api.assert_converges();
    assert_eq!(api.kubectl_log(), "kept\nkept\n");
    api.control(r#"{"token": "refreshed"}"#);
    api.assert_converges();
    assert_eq!(api.kubectl_log(), "kept\nkept\nkept\nrestarted\n");
}

#[test]
fn the_record_of_a_previous_hostname_is_deleted() {
    let mut api = CloudflareFixture::new(&[]);
    api.assert_converges();
    api.configure("hostname = \"shop.example.org\"");
    api.assert_converges();
    api.server.stop();
    let changes = [(); 4].map(|()| api.server.read_line());
    assert_eq!(
        changes[2..],
        ["record CNAME shop.example.org t1.cfargotunnel.com", "deleted app.example.org"]
    );
}

#[test]
fn additional_hostnames_are_checked_first_and_added_and_removed_individually() {
    let mut api = CloudflareFixture::new(&[]);
    let with = |names: &str| format!("{HOSTNAME}\nadditional_hostnames = [{names}]");
    api.configure(&with("'a.b.example.org'"));
    api.assert_refused("advanced_certificate");
    assert_eq!(api.kubectl_log(), "");
    for names in ["'shop.example.org', 'wiki.example.org'", "'wiki.example.org'"] {
        api.configure(&with(names));
        api.assert_converges();
    }
    api.server.stop();
    let record = |name| format!("record CNAME {name}.example.org t1.cfargotunnel.com");
    let expected = [record("app"), record("shop"), record("wiki"), "deleted shop.example.org".to_owned()];
    assert_eq!([(); 5].map(|()| api.server.read_line())[1..], expected);
}

#[test]
fn a_tunnel_that_another_cluster_runs_is_not_shared() {
    let api = CloudflareFixture::new(&[]);
    let forget_secret = || fs::remove_file(api.dir.path().join("kept")).unwrap();
    api.assert_converges();
    forget_secret();
    api.control(r#"{"tunnel_status": "healthy"}"#);
    api.assert_refused("another cluster");
    // A tunnel without connections is reused, as after the cluster was rebuilt.
    api.control(r#"{"tunnel_status": "down"}"#);
    api.assert_converges();
    // A connected tunnel is reused if this cluster's cloudflared pods are ready, because the connections
    // are then its own.
    forget_secret();
    api.control(r#"{"tunnel_status": "healthy"}"#);
    fs::write(api.dir.path().join("kept.pods"), r#"{"status": {"numberReady": 3}}"#).unwrap();
    api.assert_converges();
}
