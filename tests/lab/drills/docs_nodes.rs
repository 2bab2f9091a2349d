//! Runs the commands in docs/guides/nodes.md exactly as printed, except for those that `growth` runs.

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::operator_dir::read;
use crate::page::{DocPage, printed_word};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "docs-changing-nodes",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "every command of the page works as printed",
    run: |stage| stage.as_second_operator(changing_nodes),
}];

const EXAMPLE_FINGERPRINT: &str = "SHA256:6V8kAT5UN0mo5BxjrlgCMo50h7Q+0A8bdVwMXX72As8";

fn changing_nodes(stage: &mut Stage) -> Result<String> {
    pin_current_host_keys(stage)?;
    let mut page = DocPage::read_without("docs/guides/nodes.md", super::growth::SECTION)?;
    reinstall(stage, &mut page)?;
    add_and_remove(stage, &mut page)?;
    let cluster = stage.cluster()?;
    super::members::make_primary(stage, &cluster, "node2", &HOSTS)?;
    page.run(stage, "hacluster node drain")?;
    ensure!(cluster.wait_healthy(&HOSTS, seconds(60))? != "node2", "node2 is still the primary");
    page.run(stage, "hacluster node undrain")?;
    stage.expect_converged()?;
    for command in ["exec", "exec", "exec", "apply", "failover", "apply"] {
        page.skip(&format!("hacluster {command}"), "the drill new-addresses runs it")?;
    }
    page.finish()
}

/// Gives the operator a separate known-hosts file with the current host keys, because the lab automatically
/// adds every new host key to its own file.
fn pin_current_host_keys(stage: &Stage) -> Result {
    let shared = stage.lab.cache.join("known_hosts");
    let keys = read(&shared)?;
    let is_spare = |line: &&str| line.starts_with("node4 ") || line.starts_with("192.168.15.104 ");
    let keys: String = keys.lines().filter(|line| !is_spare(line)).map(|line| format!("{line}\n")).collect();
    let own = stage.workdir.write("known_hosts", &keys)?;
    stage.workdir.edit(&shared.to_string_lossy(), &own.to_string_lossy())
}

fn reinstall(stage: &mut Stage, page: &mut DocPage) -> Result {
    let cluster = stage.cluster()?;
    let identifiers = cluster.identifiers("node2")?;
    super::members::make_primary(stage, &cluster, "node2", &HOSTS)?;
    stage.lab.control(&["reset", "--new-key", "node1"])?;
    stage.expect(4, &["plan"])?;
    page.use_host(Some("node1"));
    let console = page.run(stage, "ssh-keygen")?;
    page.use_host(None);
    page.substitute(EXAMPLE_FINGERPRINT, &printed_word(&console, "SHA256:")?)?;
    page.run(stage, "hacluster hosts trust")?;
    page.run_typing(stage, "hacluster apply", &["yes"])?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    ensure!(cluster.identifiers("node1")? == identifiers, "node1 is a member of a different cluster");
    Ok(())
}

fn add_and_remove(stage: &mut Stage, page: &mut DocPage) -> Result {
    let cluster = stage.cluster()?;
    stage.lab.run(seconds(300), &["up", "node4"])?;
    page.run_typing(stage, "hacluster node add", &["yes"])?;
    page.run_typing(stage, "hacluster apply", &["yes"])?;
    cluster.wait_healthy(&["node1", "node2", "node3", "node4", "nas"], seconds(90))?;
    page.run_typing(stage, "hacluster node remove", &["yes", "yes"])?;
    stage.lab.sh("node4", "! systemctl is-active -q patroni")?;
    ensure!(!read(&stage.workdir.path("cluster.toml"))?.contains("node4"), "node4 is still in the inventory");
    cluster.wait_healthy(&HOSTS, seconds(90)).map(drop)
}
