//! Tests of the script that registers names in a Pi-hole, against a mock of its API.

use std::fs;
use std::path::Path;
use std::process::Command;

use hacluster::inventory;

use super::mock_server::MockServer;
use super::{Cluster, without_temporary_files};

const CLUSTER: &str = "[cluster]\nname = \"shop\"\n[network]\nsubnet = \"192.168.15.0/24\"\n\
    [[node]]\nname = \"node1\"\naddress = \"192.168.15.101\"\n\
    [pihole]\nurl = \"http://127.0.0.1:PORT\"\naddress = \"192.168.15.100\"\nnames = NAMES\n";

struct PiholeFixture {
    pihole: MockServer,
    dir: tempfile::TempDir,
}

impl PiholeFixture {
    fn new(args: &[&str]) -> Self {
        Self { pihole: MockServer::start("pihole.py", args), dir: tempfile::tempdir().unwrap() }
    }

    /// Runs the script for an inventory with the given names, and returns whether it succeeded and
    /// its standard error.
    fn run(&self, action: &str, names: &str, password: &str) -> (bool, String) {
        self.run_with(action, &CLUSTER.replace("NAMES", names), password)
    }

    /// Runs the script for a complete inventory, and returns whether it succeeded and its standard
    /// error.
    fn run_with(&self, action: &str, file: &str, password: &str) -> (bool, String) {
        let path_of = |name: &str| self.dir.path().join(name);
        let text = file.replace("PORT", &self.pihole.port);
        let inventory = inventory::parse("cluster.toml", text.as_bytes()).unwrap();
        fs::write(
            path_of("script"),
            Cluster::from_inventory(inventory).file_text("node1/file:/usr/local/sbin/pihole-names"),
        )
        .unwrap();
        fs::write(path_of("login"), format!("{{\"password\": \"{password}\"}}")).unwrap();
        let mut command = without_temporary_files(self.dir.path());
        command
            .arg(path_of("script"))
            .arg(action)
            .env("PIHOLE_LOGIN", path_of("login"))
            .env("PIHOLE_MADE", path_of("made"));
        let output = command.output().unwrap();
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    }
}

#[test]
fn inventory_names_are_added_next_to_the_piholes_own() {
    let mut node = PiholeFixture::new(&[]);
    let (one, other) = (r#"["app.example.org"]"#, r#"["shop.example.org"]"#);
    assert!(!node.run("check", one, "right").0, "nothing is there yet");
    assert_eq!(node.run("make", one, "right"), (true, String::new()));
    let expected = "192.168.15.2 pi.hole, 192.168.15.100 app.example.org";
    assert_eq!(node.pihole.read_line(), expected);
    assert_eq!(node.run("check", one, "right"), (true, String::new()));
    assert!(!node.run("check", other, "right").0, "the file has another name");
    assert!(node.run("make", other, "right").0);
    let expected = "192.168.15.2 pi.hole, 192.168.15.100 shop.example.org";
    assert_eq!(node.pihole.read_line(), expected);
    // While the Pi-hole is unreachable, the check passes for the names that were last registered.
    node.pihole.stop();
    assert!(node.run("check", other, "right").0);
    assert!(!node.run("check", one, "right").0, "these names were never applied");
}

/// Creates `NAME.crt`, and `NAME.pem` with its key, for a certificate that has only the given
/// alternative name. Returns the certificate's fingerprint.
fn create_certificate(dir: &Path, name: &str, alternative_name: &str) -> String {
    let script = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test \
        -addext subjectAltName=$1 -keyout $0.pem -out $0.crt && cat $0.crt >>$0.pem && \
        openssl x509 -in $0.crt -noout -fingerprint -sha256";
    let mut command = Command::new("sh");
    let output = command.args(["-c", script, name, alternative_name]).current_dir(dir).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().split_once('=').unwrap().1.trim().to_owned()
}

#[test]
fn the_certificate_is_verified_by_ca_or_fingerprint() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let other = create_certificate(dir.path(), "other", "DNS:pi.hole");
    for alternative_name in ["DNS:pi.hole", "IP:127.0.0.1"] {
        let own = create_certificate(dir.path(), "own", alternative_name);
        let node = PiholeFixture::new(&["--tls", &path("own.pem")]);
        let run = |action: &str, key: &str, value: &str| {
            let file = CLUSTER.replace("http:", "https:").replace("NAMES", "[\"app.example.org\"]");
            node.run_with(action, &format!("{file}{key} = \"{value}\"\n"), "right")
        };
        assert_eq!(run("make", "ca", &path("own.crt")), (true, String::new()));
        assert_eq!(run("check", "fingerprint", &own), (true, String::new()));
        // The check tolerates an unreachable Pi-hole once the records exist, but must still fail on a wrong
        // certificate.
        for (key, value, message) in [
            ("ca", path("other.crt"), "cannot verify the certificate"),
            ("# neither", String::new(), "cannot verify the certificate"),
            ("ca", path("missing.crt"), "cannot read"),
            ("fingerprint", other.clone(), "has the fingerprint"),
        ] {
            let (succeeded, stderr) = run("check", key, &value);
            assert!(!succeeded && stderr.contains(message), "{key}: {stderr}");
        }
    }
}

#[test]
fn unusable_certificate_settings_are_rejected() {
    let file = CLUSTER.replace("PORT", "80").replace("NAMES", "[\"app.example.org\"]");
    let https = file.replace("http:", "https:");
    for (text, message) in [
        (format!("{file}ca = \"/etc/ca.crt\"\n"), "no certificate to verify"),
        (format!("{https}ca = \"ca.crt\"\n"), "not an absolute path"),
        (format!("{https}fingerprint = \"AB:CD\"\n"), "64 hexadecimal digits"),
        (format!("{https}fingerprint = \"{}\"\n", "g".repeat(64)), "64 hexadecimal digits"),
    ] {
        let problems = inventory::parse("cluster.toml", text.as_bytes()).err().unwrap().to_string();
        assert!(problems.contains(message), "{problems}");
    }
}

#[test]
fn pihole_errors_are_reported() {
    let names = r#"["app.example.org"]"#;
    let (succeeded, stderr) = PiholeFixture::new(&[]).run("make", names, "wrong");
    assert!(!succeeded && stderr.contains("Pi-hole: login: password incorrect"), "{stderr}");
    let (succeeded, stderr) = PiholeFixture::new(&["--read-only"]).run("make", names, "right");
    assert!(!succeeded && stderr.contains("webserver.api.app_sudo is false"), "{stderr}");
}
