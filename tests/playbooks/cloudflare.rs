//! Tests of the script that creates the Cloudflare tunnel and its DNS record, against a mock API
//! and a `kubectl` stub that stores one Secret in a file.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use super::mock_server::MockServer;
use super::{Cluster, example_inventory};

const KUBECTL: &str = r#"#!/bin/sh
case "$*" in
*' get secret made-tunnel '*) cat "$KEPT" 2>/dev/null || : ;;
'apply '*) jq -j .data.token >"$KEPT"; echo kept >>"$KEPT.log" ;;
*' rollout restart '*) echo restarted >>"$KEPT.log" ;;
*) echo "kubectl does not know: $*" >&2; exit 1 ;;
esac
"#;

struct CloudflareFixture {
    server: MockServer,
    dir: tempfile::TempDir,
}

impl CloudflareFixture {
    fn new(faults: &[&str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let script = Cluster::from_inventory(example_inventory("cold-storage.toml"))
            .file_text("node1/file:/usr/local/sbin/cloudflare-tunnel");
        for (name, text) in [("cloudflare-tunnel", script.as_str()), ("kubectl", KUBECTL)] {
            fs::write(dir.path().join(name), text).unwrap();
            fs::set_permissions(dir.path().join(name), fs::Permissions::from_mode(0o755)).unwrap();
        }
        Self { server: MockServer::start("cloudflare.py", faults), dir }
    }

    /// Runs the script, and returns whether it succeeded and its standard error.
    fn run(&self, action: &str, token: &str) -> (bool, String) {
        let path_of = |name: &str| self.dir.path().join(name);
        fs::write(path_of("login"), format!("header = \"Authorization: Bearer {token}\"\n")).unwrap();
        let path = format!("{}:{}", self.dir.path().display(), std::env::var("PATH").unwrap());
        let mut command = Command::new(path_of("cloudflare-tunnel"));
        command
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
    assert_eq!(api.server.read_line(), "record CNAME app.ailakshya.in t1.cfargotunnel.com");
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
        !succeeded && stderr.contains("app.ailakshya.in already has a DNS record: A 203.0.113.7"),
        "{stderr}"
    );
    assert_eq!(api.kubectl_log(), "");
}
