//! Tests of the error messages of commands that cannot proceed: the cause, the inventory line and
//! the next step. The commands run in a network namespace without any route.

use std::os::unix::fs::MetadataExt as _;
use std::process::Command;

use super::cli::{Ended, GOOD, Place, ended};

/// Runs the binary in an empty network namespace, where no host is reachable.
fn cut_off(place: &Place, arguments: &[&str]) -> Ended {
    // Root needs no user namespace, and creating one is not allowed inside a chroot.
    let root = std::fs::metadata("/proc/self").unwrap().uid() == 0;
    let mut command = Command::new("unshare");
    command.args([if root { "-n" } else { "-rn" }, env!("CARGO_BIN_EXE_hacluster")]);
    command.args(arguments).current_dir(place.path());
    let path = std::env::var_os("PATH").unwrap_or_default();
    ended(command.env_clear().env("HOME", place.path()).env("PATH", path).output().unwrap())
}

fn with_key(place: &Place) {
    let folder = place.path().join(".ssh");
    std::fs::create_dir(&folder).unwrap();
    let mut keygen = Command::new("ssh-keygen");
    keygen.args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(folder.join("id_ed25519"));
    assert!(keygen.status().unwrap().success());
}

#[test]
fn what_this_machine_lacks_is_no_fault_of_hosts() {
    let place = Place::new(GOOD);
    for command in ["status", "plan", "drift-check", "apply"] {
        let ended = cut_off(&place, &[command]);
        assert!(ended.code == 1 && ended.err.starts_with("error: no private key"), "{}", ended.err);
        assert!(ended.err.contains("/.ssh/id_ed25519, ") && !ended.err.contains("host"), "{}", ended.err);
    }
    with_key(&place);
    let ended = cut_off(&place, &["status"]);
    assert_eq!(ended.code, 4);
    assert!(ended.err.starts_with("error: this machine has no route to any host\n"), "{}", ended.err);
    assert!(ended.err.contains("\ncluster.toml:9: address = \"192.168.15.101\"\n"), "{}", ended.err);
    assert_eq!(ended.err.lines().count(), 8, "{}", ended.err);
}

#[test]
fn a_host_that_cannot_be_trusted_names_its_line_and_the_next_step() {
    let place = Place::new(GOOD);
    let ended = cut_off(&place, &["hosts", "trust", "node2"]);
    assert!(ended.code == 4 && ended.err.contains("node2: this machine has no route to"), "{}", ended.err);
    assert!(ended.err.ends_with("\ncluster.toml:13: address = \"192.168.15.102\"\n"), "{}", ended.err);
    let json = cut_off(&place, &["--json", "hosts", "trust", "node2"]);
    let last: serde_json::Value = serde_json::from_str(json.out.lines().last().unwrap()).unwrap();
    assert_eq!((json.code, json.err.as_str()), (4, ""));
    assert_eq!((&last["type"], &last["kind"]), (&"unreachable".into(), &"no_route".into()));
    let added = cut_off(&place, &["node", "add", "node4", "192.168.15.104", "--role=-etcd"]);
    assert_eq!(added.code, 4, "{}", added.err);
    assert!(added.err.ends_with(": address = \"192.168.15.104\"\n"), "{}", added.err);
    assert!(
        added.out.ends_with("Next: `hacluster hosts trust node4` once it answers, then `hacluster plan`.\n")
    );
}

#[test]
fn an_edit_that_is_refused_names_lines_of_the_file_as_it_stands() {
    let place = Place::new(&format!("{GOOD}\n[redis]\nhosts = [\"node2\"]\n"));
    let removed = cut_off(&place, &["node", "remove", "node2"]);
    assert!(removed.code == 1 && removed.err.contains("would not be valid without node2"), "{}", removed.err);
    let line = GOOD.lines().count() + 3;
    assert!(removed.err.contains(&format!("cluster.toml:{line}:10")), "{}", removed.err);
    assert!(removed.err.contains(&format!(" {line} │ hosts = [\"node2\"]")), "{}", removed.err);
}
