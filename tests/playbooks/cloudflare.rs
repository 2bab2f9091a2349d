//! Tests of the script that creates the Cloudflare tunnel and its DNS record, against a mock API
//! and a `kubectl` stub that stores one Secret in a file.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use super::stand_in::StandIn;
use super::{Cluster, shipped};

const KUBECTL: &str = r#"#!/bin/sh
case "$*" in
*' get secret made-tunnel '*) cat "$KEPT" 2>/dev/null || : ;;
'apply '*) jq -j .data.token >"$KEPT"; echo kept >>"$KEPT.log" ;;
*' rollout restart '*) echo restarted >>"$KEPT.log" ;;
*) echo "kubectl does not know: $*" >&2; exit 1 ;;
esac
"#;

struct Api {
    stand_in: StandIn,
    folder: tempfile::TempDir,
}

impl Api {
    fn new(faults: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let script =
            Cluster::of(shipped("cold-storage.toml")).text("node1/file:/usr/local/sbin/cloudflare-tunnel");
        for (name, text) in [("cloudflare-tunnel", script.as_str()), ("kubectl", KUBECTL)] {
            fs::write(folder.path().join(name), text).unwrap();
            fs::set_permissions(folder.path().join(name), fs::Permissions::from_mode(0o755)).unwrap();
        }
        Self { stand_in: StandIn::start("cloudflare.py", faults), folder }
    }

    /// Runs the script, and returns whether it succeeded and its standard error.
    fn run(&self, word: &str, token: &str) -> (bool, String) {
        let at = |name: &str| self.folder.path().join(name);
        fs::write(at("login"), format!("header = \"Authorization: Bearer {token}\"\n")).unwrap();
        let path = format!("{}:{}", self.folder.path().display(), std::env::var("PATH").unwrap());
        let mut command = Command::new(at("cloudflare-tunnel"));
        command.arg(word).env("PATH", path).env("KEPT", at("kept")).env("CLOUDFLARE_LOGIN", at("login"));
        let output = command
            .env("CLOUDFLARE_API", format!("http://127.0.0.1:{}", self.stand_in.port))
            .output()
            .unwrap();
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    }

    fn kept(&self) -> String {
        read(&self.folder.path().join("kept.log"))
    }
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

#[test]
fn a_tunnel_and_its_record_are_made_once() {
    let mut api = Api::new(&[]);
    assert!(!api.run("check", "right").0, "nothing is there yet");
    assert_eq!(api.run("make", "right"), (true, String::new()));
    assert_eq!(api.stand_in.line(), "tunnel hacluster-cold-storage");
    assert_eq!(api.stand_in.line(), "record CNAME app.ailakshya.in t1.cfargotunnel.com");
    assert_eq!(api.run("check", "right"), (true, String::new()));
    assert_eq!((api.run("make", "right").0, api.kept().as_str()), (true, "kept\n"));
    // The check passes while the API is unreachable.
    api.stand_in.stop();
    assert!(api.run("check", "right").0);
    fs::remove_file(api.folder.path().join("kept")).unwrap();
    assert!(!api.run("check", "right").0, "nobody can tell, and the cluster has no token");
}

#[test]
fn cloudflare_may_be_busy_and_may_say_no() {
    for fault in ["429", "500"] {
        let busy = Api::new(&["--fault", fault]);
        assert!(busy.run("make", "right").0, "{fault}");
    }
    let api = Api::new(&[]);
    let (made, said) = api.run("make", "wrong");
    assert!(!made && said.contains("Authentication error"), "{said}");
}

#[test]
fn a_record_of_somebody_else_stays() {
    let api = Api::new(&["--record", "TXT=a", "--record", "TXT=b", "--record", "A=203.0.113.7"]);
    let (made, said) = api.run("make", "right");
    assert!(!made && said.contains("app.ailakshya.in has a record already: A 203.0.113.7"), "{said}");
    assert_eq!(api.kept(), "");
}
