//! Tests of team workflows, with the real binary, git, sshd and sudo.
//!
//! Each scenario in `tests/team` is a script. It runs in its own network, mount and process namespaces, in
//! which `tests/team/sandbox` provides one disposable node.

use std::path::Path;
use std::process::{Command, Stdio};

use hacluster::inventory::{self, Catalog};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

fn run_scenario(name: &str) {
    let home = tempfile::tempdir().unwrap();
    let programs = Path::new(env!("CARGO_BIN_EXE_hacluster")).parent().unwrap().display();
    let mut command = Command::new("unshare");
    command.args(["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]);
    command.args([&format!("{ROOT}/tests/team/sandbox"), "bash", &format!("{ROOT}/tests/team/{name}.sh")]);
    command
        .env_clear()
        .env("PATH", format!("{programs}:/usr/sbin:/usr/bin:/sbin:/bin"))
        .env("HOME", home.path());
    let output = command.current_dir(&home).stdin(Stdio::null()).output().unwrap();
    let log = [output.stdout, output.stderr].concat();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&log));
}

#[test]
fn sudo_accepts_a_password() {
    run_scenario("sudo");
}

#[test]
fn the_openssh_configuration_is_used_on_request() {
    run_scenario("ssh_config");
}

#[test]
fn the_ci_example_plans_applies_and_detects_drift() {
    run_scenario("gitops");
}

#[test]
fn secrets_from_before_the_first_contact_reach_only_new_nodes() {
    run_scenario("first_contact");
}

#[test]
fn the_example_environments_are_valid() {
    for name in ["staging", "production"] {
        let file = format!("{ROOT}/docs/examples/gitops/{name}.toml");
        let inventory = inventory::load(Path::new(&file), Catalog::built_in()).unwrap();
        assert_eq!((inventory.postgres.synchronous, inventory.postgres.user.len()), (true, 1));
        assert!(
            inventory.warnings().iter().chain(inventory.open_choices()).all(|one| one.code == "HAC-W101")
        );
    }
}
