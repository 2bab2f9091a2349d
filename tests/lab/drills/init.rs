//! Drills for `init`: the command turns a list of addresses into an inventory that yields a healthy
//! cluster.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, address, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "init-writes-inventory",
    cases: &[],
    tier: Tier::Quick,
    start_state: StartState::Applied,
    modifies_hosts: false,
    expected: "a valid inventory with an unused VIP",
    run: check_generated_inventory,
}];

pub const PRODUCTION: &[Drill] = &[
    Drill {
        name: "init-to-production",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "without an edit: a backup that restores, a delivered test alert, and closed ports",
        run: |stage| reach_production(stage, "", ""),
    },
    Drill {
        name: "init-across-subnets",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "the same over WireGuard, with a database address that survives a failover",
        run: |stage| reach_production(stage, "separate_subnets", "survives_a_failover"),
    },
];

fn reach_production(stage: &Stage, before: &str, after: &str) -> Result<String> {
    let phases = format!("{before} install delivers_alerts restores_its_backup closes_its_ports {after}");
    super::scenario::download(stage, "init_production", seconds(900))?;
    super::scenario::run(stage, "init_production", &phases, seconds(1200))
}

pub const FRESH: &[Drill] = &[Drill {
    name: "init-to-healthy-cluster",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Bare,
    modifies_hosts: true,
    expected: "init, apply, healthy: three commands, also where logins greet and a proxy is set",
    run: init_and_apply,
}];

/// Copies the lab's private SSH key to the default location in the operator's home directory.
pub(super) fn install_ssh_key(stage: &Stage) -> Result {
    let ssh_dir = stage.workdir.path("home/.ssh");
    let key_path = ssh_dir.join("id_ed25519");
    let copied =
        fs::create_dir_all(&ssh_dir).and_then(|()| fs::copy(stage.lab.cache.join("id_ed25519"), &key_path));
    let result = copied.and_then(|_| fs::set_permissions(&key_path, fs::Permissions::from_mode(0o600)));
    result.map_err(|error| format!("{}: {error}", key_path.display()))
}

fn init_args<'w>(global_args: &[&'w str]) -> Vec<&'w str> {
    let [node1, node2, node3, nas] = HOSTS.map(address);
    [global_args, &["init", node1, node2, node3, "--nas", nas, "--accept-new"]].concat()
}

fn check_generated_inventory(stage: &mut Stage) -> Result<String> {
    install_ssh_key(stage)?;
    let public = "id_ed25519.pub";
    let copied = fs::copy(stage.lab.cache.join(public), stage.workdir.path("home/.ssh").join(public));
    copied.map_err(|error| format!("{public}: {error}"))?;
    fs::create_dir_all(stage.workdir.path("new")).map_err(|error| error.to_string())?;
    let file = ["--file", "new/cluster.toml"];
    let initialized = stage.expect(0, &init_args(&file))?;
    let text = read(&stage.workdir.path("new/cluster.toml"))?;
    ensure!(!text.contains("\"192.168.15.200\""), "the address of another cluster is proposed:\n{text}");
    ensure!(text.contains("database = \"192.168.15.20"), "no address is proposed:\n{text}");
    ensure!(text.contains("\"ssh-ed25519 "), "the secrets are kept in plain:\n{text}");
    ensure!(text.contains("\"age1"), "the secrets have no recovery key:\n{text}");
    stage.expect(0, &[&file[..], &["validate"]].concat())?;
    let again = stage.expect(1, &init_args(&file))?;
    ensure!(again.stderr.contains("already exists"), "{}", again.describe());
    ensure!(read(&stage.workdir.path("new/cluster.toml"))? == text, "a second init wrote the file again");
    Ok(format!("written in {:.1} s", initialized.took.as_secs_f64()))
}

/// A script that makes a host look used: it sets a system-wide proxy and a login greeting.
const ADD_PROXY_AND_GREETING: &str =
    "printf '%s\\n' https_proxy=http://192.168.15.1:9 HTTP_PROXY=http://192.168.15.1:9 >>/etc/environment
printf '%s\\n' 'echo welcome back' 'echo -n and good luck' >>/root/.bashrc";

fn init_and_apply(stage: &mut Stage) -> Result<String> {
    install_ssh_key(stage)?;
    stage.lab.on_all(&HOSTS, ADD_PROXY_AND_GREETING)?;
    let login_output = stage.lab.sh("node1", "env")?;
    ensure!(
        login_output.contains("welcome back") && login_output.contains("https_proxy="),
        "no oddity: {login_output}"
    );
    fs::remove_file(stage.workdir.path("cluster.toml")).map_err(|error| error.to_string())?;
    let initialized = stage.expect(0, &init_args(&[]))?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    let status = stage.expect(0, &["status"])?;
    ensure!(status.stdout.contains(": healthy."), "{}", status.stdout);
    stage.expect_converged()?;
    let (initialized, applied) = (initialized.took.as_secs_f64(), applied.took.as_secs_f64());
    Ok(format!("init {initialized:.1} s, apply {applied:.0} s, healthy"))
}
