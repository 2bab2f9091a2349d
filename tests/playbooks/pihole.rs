//! Tests of the script that registers names in a Pi-hole, against a mock of its API.

use std::fs;
use std::process::Command;

use hacluster::inventory;

use super::Cluster;
use super::mock_server::MockServer;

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
        let mut command = Command::new("sh");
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
    let expected = "192.168.15.2 pi.hole, 192.168.15.100 app.example.org, local=/app.example.org/";
    assert_eq!(node.pihole.read_line(), expected);
    assert_eq!(node.run("check", one, "right"), (true, String::new()));
    assert!(!node.run("check", other, "right").0, "the file has another name");
    assert!(node.run("make", other, "right").0);
    let expected = "192.168.15.2 pi.hole, 192.168.15.100 shop.example.org, local=/shop.example.org/";
    assert_eq!(node.pihole.read_line(), expected);
    // While the Pi-hole is unreachable, the check passes for the names that were last registered.
    node.pihole.stop();
    assert!(node.run("check", other, "right").0);
    assert!(!node.run("check", one, "right").0, "these names were never applied");
}

/// The Pi-hole must forward ACME challenge queries. Otherwise a cluster that uses the Pi-hole could
/// never see the public challenge record.
#[test]
fn acme_challenge_queries_are_forwarded_upstream() {
    let mut node = PiholeFixture::new(&[]);
    let ingress = "[vip]\ningress = \"192.168.15.100\"\n[k3s]\n[metallb]\n\
        [ingress]\nhostnames = [\"app.example.org\"]\n";
    let file = CLUSTER.replace("names = NAMES\n", ingress);
    assert_eq!(node.run_with("make", &file, "right"), (true, String::new()));
    let expected = "192.168.15.2 pi.hole, 192.168.15.100 app.example.org, local=/app.example.org/, \
        server=/_acme-challenge.app.example.org/#";
    assert_eq!(node.pihole.read_line(), expected);
}

#[test]
fn pihole_errors_are_reported() {
    let names = r#"["app.example.org"]"#;
    let (succeeded, stderr) = PiholeFixture::new(&[]).run("make", names, "wrong");
    assert!(!succeeded && stderr.contains("Pi-hole: login: password incorrect"), "{stderr}");
    let (succeeded, stderr) = PiholeFixture::new(&["--read-only"]).run("make", names, "right");
    assert!(!succeeded && stderr.contains("webserver.api.app_sudo is false"), "{stderr}");
}
