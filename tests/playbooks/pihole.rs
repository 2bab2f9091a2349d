//! Tests of the script that registers names in a Pi-hole, against a mock of its API.

use std::fs;
use std::process::Command;

use hacluster::inventory;

use super::Cluster;
use super::stand_in::StandIn;

const CLUSTER: &str = "[cluster]\nname = \"shop\"\n[network]\nsubnet = \"192.168.15.0/24\"\n\
    [[node]]\nname = \"node1\"\naddress = \"192.168.15.101\"\n\
    [pihole]\nurl = \"http://127.0.0.1:PORT\"\naddress = \"192.168.15.100\"\nnames = NAMES\n";

struct Node {
    pihole: StandIn,
    folder: tempfile::TempDir,
}

impl Node {
    fn new(words: &[&str]) -> Self {
        Self { pihole: StandIn::start("pihole.py", words), folder: tempfile::tempdir().unwrap() }
    }

    /// Runs the script for an inventory with the given names, and returns whether it succeeded and
    /// its standard error.
    fn run(&self, word: &str, names: &str, password: &str) -> (bool, String) {
        self.run_with(word, &CLUSTER.replace("NAMES", names), password)
    }

    /// Runs the script for a complete inventory, and returns whether it succeeded and its standard
    /// error.
    fn run_with(&self, word: &str, file: &str, password: &str) -> (bool, String) {
        let at = |name: &str| self.folder.path().join(name);
        let text = file.replace("PORT", &self.pihole.port);
        let inventory = inventory::parse("cluster.toml", text.as_bytes()).unwrap();
        fs::write(at("script"), Cluster::of(inventory).text("node1/file:/usr/local/sbin/pihole-names"))
            .unwrap();
        fs::write(at("login"), format!("{{\"password\": \"{password}\"}}")).unwrap();
        let mut command = Command::new("sh");
        command.arg(at("script")).arg(word).env("PIHOLE_LOGIN", at("login")).env("PIHOLE_MADE", at("made"));
        let output = command.output().unwrap();
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    }
}

#[test]
fn a_pihole_has_the_names_of_the_file_beside_its_own() {
    let mut node = Node::new(&[]);
    let (one, other) = (r#"["app.example.org"]"#, r#"["shop.example.org"]"#);
    assert!(!node.run("check", one, "right").0, "nothing is there yet");
    assert_eq!(node.run("make", one, "right"), (true, String::new()));
    let said = "192.168.15.2 pi.hole, 192.168.15.100 app.example.org, local=/app.example.org/";
    assert_eq!(node.pihole.line(), said);
    assert_eq!(node.run("check", one, "right"), (true, String::new()));
    assert!(!node.run("check", other, "right").0, "the file has another name");
    assert!(node.run("make", other, "right").0);
    let said = "192.168.15.2 pi.hole, 192.168.15.100 shop.example.org, local=/shop.example.org/";
    assert_eq!(node.pihole.line(), said);
    // While the Pi-hole is unreachable, the check passes for the names that were last registered.
    node.pihole.stop();
    assert!(node.run("check", other, "right").0);
    assert!(!node.run("check", one, "right").0, "it was never told of these names");
}

/// Otherwise a cluster that uses this Pi-hole could never see the public ACME challenge record.
#[test]
fn a_public_authority_is_answered_from_outside() {
    let mut node = Node::new(&[]);
    let ingress = "[vip]\ningress = \"192.168.15.100\"\n[k3s]\n[metallb]\n\
        [ingress]\nhostnames = [\"app.example.org\"]\n";
    let file = CLUSTER.replace("names = NAMES\n", ingress);
    assert_eq!(node.run_with("make", &file, "right"), (true, String::new()));
    let said = "192.168.15.2 pi.hole, 192.168.15.100 app.example.org, local=/app.example.org/, \
        server=/_acme-challenge.app.example.org/#";
    assert_eq!(node.pihole.line(), said);
}

#[test]
fn a_pihole_says_why_it_does_not_take_them() {
    let names = r#"["app.example.org"]"#;
    let (made, said) = Node::new(&[]).run("make", names, "wrong");
    assert!(!made && said.contains("Pi-hole: login: password incorrect"), "{said}");
    let (made, said) = Node::new(&["--read-only"]).run("make", names, "right");
    assert!(!made && said.contains("webserver.api.app_sudo is false"), "{said}");
}
