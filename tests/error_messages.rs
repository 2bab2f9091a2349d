//! Tests of the error messages of commands that cannot proceed: the cause, the inventory line and
//! the next step. The commands run in a network namespace without any route.

use std::os::unix::fs::MetadataExt as _;
use std::process::Command;

use super::cli::{CliOutput, TestProject, VALID_INVENTORY, decode_output};

/// Runs the binary in an empty network namespace, where no host is reachable.
fn run_offline(project: &TestProject, arguments: &[&str]) -> CliOutput {
    // Root needs no user namespace, and creating one is not allowed inside a chroot.
    let is_root = std::fs::metadata("/proc/self").unwrap().uid() == 0;
    let mut command = Command::new("unshare");
    command.args([if is_root { "-n" } else { "-rn" }, env!("CARGO_BIN_EXE_hacluster")]);
    command.args(arguments).current_dir(project.path());
    let path = std::env::var_os("PATH").unwrap_or_default();
    decode_output(command.env_clear().env("HOME", project.path()).env("PATH", path).output().unwrap())
}

fn generate_ssh_key(project: &TestProject) {
    let dir = project.path().join(".ssh");
    std::fs::create_dir(&dir).unwrap();
    let mut keygen = Command::new("ssh-keygen");
    keygen.args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(dir.join("id_ed25519"));
    assert!(keygen.status().unwrap().success());
}

#[test]
fn local_problems_are_not_blamed_on_hosts() {
    let project = TestProject::new(VALID_INVENTORY);
    for command in ["status", "plan", "drift-check", "apply"] {
        let output = run_offline(&project, &[command]);
        assert!(
            output.code == 1 && output.err.starts_with("error: no usable SSH private key"),
            "{}",
            output.err
        );
        assert!(output.err.contains("/.ssh/id_ed25519, ") && !output.err.contains("host"), "{}", output.err);
    }
    generate_ssh_key(&project);
    let output = run_offline(&project, &["status"]);
    assert_eq!(output.code, 4);
    assert!(output.err.starts_with("error: this machine has no route to any node\n"), "{}", output.err);
    assert!(output.err.contains("\ncluster.toml:9: address = \"192.168.15.101\"\n"), "{}", output.err);
    assert_eq!(output.err.lines().count(), 8, "{}", output.err);
}

#[test]
fn an_unreachable_host_is_reported_with_its_line_and_the_next_step() {
    let project = TestProject::new(VALID_INVENTORY);
    let output = run_offline(&project, &["hosts", "trust", "node2"]);
    assert!(output.code == 4 && output.err.contains("node2: this machine has no route to"), "{}", output.err);
    assert!(output.err.ends_with("\ncluster.toml:13: address = \"192.168.15.102\"\n"), "{}", output.err);
    let json = run_offline(&project, &["--json", "hosts", "trust", "node2"]);
    let last: serde_json::Value = serde_json::from_str(json.out.lines().last().unwrap()).unwrap();
    assert_eq!((json.code, json.err.as_str()), (4, ""));
    assert_eq!((&last["type"], &last["cause"]), (&"unreachable".into(), &"no_route".into()));
    let added = run_offline(&project, &["node", "add", "node4", "192.168.15.104", "--role=-etcd"]);
    assert_eq!(added.code, 4, "{}", added.err);
    assert!(added.err.ends_with(": address = \"192.168.15.104\"\n"), "{}", added.err);
    assert!(added.out.ends_with(
        "Next: `hacluster hosts trust node4` once the node is reachable, then `hacluster plan`.\n"
    ));
}

#[test]
fn a_rejected_edit_cites_lines_of_the_unchanged_file() {
    let project = TestProject::new(&format!("{VALID_INVENTORY}\n[redis]\nhosts = [\"node2\"]\n"));
    let removed = run_offline(&project, &["node", "remove", "node2"]);
    assert!(removed.code == 1 && removed.err.contains("would be invalid without node2"), "{}", removed.err);
    let line = VALID_INVENTORY.lines().count() + 3;
    assert!(removed.err.contains(&format!("cluster.toml:{line}:10")), "{}", removed.err);
    assert!(removed.err.contains(&format!(" {line} │ hosts = [\"node2\"]")), "{}", removed.err);
}

#[test]
fn debug_log_shows_connection_attempts() {
    let project = TestProject::new(VALID_INVENTORY);
    generate_ssh_key(&project);
    let output = run_offline(&project, &["--debug", "status"]);
    assert_eq!((output.code, output.out.as_str()), (4, ""));
    for event in ["connecting node=node1", "connection failed node=node1"] {
        assert!(output.err.contains(event), "{event}: {}", output.err);
    }
    assert!(!run_offline(&project, &["status"]).err.contains("DEBUG"));
}
