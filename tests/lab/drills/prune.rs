//! Drills for the removal of orphaned resources.
//!
//! Resources must be removed in the right order, and cluster members one at a time. Data and
//! resources that hacluster did not create must stay until the operator allows their removal.

use std::fs;

use serde_json::Value;

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, NODES, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const fn drill(name: &'static str, expected: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    Drill {
        name,
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: true,
        expected,
        run,
    }
}

pub const DRILLS: &[Drill] = &[
    drill("prune-and-refuse", "removed in order; data and unmanaged files kept", prune_resources),
    drill("prune-members", "leave one at a time, majority kept, come back", prune_members),
];

const PLAYBOOK: &str = "playbooks/own.toml";
/// A playbook with one resource of each kind, and two packages of which the hosts already have one.
const PLAYBOOK_TEXT: &str = r#"[playbook]
name  = "own"
title = "the drill's"
on    = "base"
needs = ["base"]

[[step]]
name    = "packages"
package = ["liblsof0", "sudo"]

[[step]]
name = "account"
user = { name = "drill" }

[[step]]
name      = "folder"
directory = { path = "/etc/drill", owner = "drill" }

[[step]]
name   = "settings"
file   = { path = "/etc/drill/drill.conf", content = "one\n", owner = "drill" }
notify = ["service"]

[[step]]
name = "unit file"
file = { path = "/etc/systemd/system/drill.service", content = "[Service]\nUser=drill\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n" }

[[step]]
name  = "service"
after = ["settings"]
unit  = { name = "drill.service", state = "started", enabled = true }

[[step]]
name      = "data"
directory = { path = "/srv/drill", owner = "drill", data = true }
"#;
const FOREIGN_FILE: &str = "/etc/drill-taken.conf";

fn write_playbook(stage: &Stage, text: &str) -> Result {
    let dir = stage.workdir.path("playbooks");
    fs::create_dir_all(&dir).map_err(|e| e.to_string())?;
    stage.workdir.write(PLAYBOOK, text).map(drop)
}

fn prune_resources(stage: &mut Stage) -> Result<String> {
    write_playbook(stage, PLAYBOOK_TEXT)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    check_rename(stage)?;
    check_adoption(stage)?;
    let took = check_removal(stage)?;
    check_data_removal(stage)?;
    Ok(format!("6 kinds gone in {took:.1} s in order; data, adopted and needed things stayed"))
}

/// Checks that renaming a playbook and a step plans no change.
fn check_rename(stage: &mut Stage) -> Result {
    let other = PLAYBOOK_TEXT
        .replace("\"settings\"", "\"its settings\"")
        .replace("name  = \"own\"", "name  = \"mine\"");
    write_playbook(stage, &other)?;
    stage.expect_converged()?;
    write_playbook(stage, PLAYBOOK_TEXT)
}

/// Checks that an unmanaged file is overwritten only with `--adopt`, and that its old content is
/// saved.
fn check_adoption(stage: &mut Stage) -> Result {
    stage.lab.sh("node3", &format!("echo theirs >{FOREIGN_FILE}"))?;
    let playbook = format!(
        "{PLAYBOOK_TEXT}\n[[step]]\nname = \"taken\"\nfile = {{ path = \"{FOREIGN_FILE}\", content = \"ours\\n\" }}\n"
    );
    write_playbook(stage, &playbook)?;
    let planned = stage.expect(0, &["plan"])?;
    let expected = format!("! file:{FOREIGN_FILE} already exists and is unmanaged, on node3");
    ensure!(planned.stdout.contains(&expected), "no '{expected}' in {}", planned.describe());
    let refused = stage.expect(1, &["apply", "--auto-approve"])?;
    ensure!(
        refused.combined().contains(&format!("node3/file:{FOREIGN_FILE}")),
        "not named: {}",
        refused.describe()
    );
    let found = stage.lab.on_all(&HOSTS, &format!("cat {FOREIGN_FILE} 2>/dev/null || :"))?;
    ensure!(found == ["", "", "theirs\n", ""], "something was written: {found:?}");
    stage.expect(0, &["apply", "--auto-approve", "--adopt", FOREIGN_FILE])?;
    let found = stage.lab.on_all(&HOSTS, &format!("cat {FOREIGN_FILE}"))?;
    ensure!(found.iter().all(|text| text == "ours\n"), "not taken over: {found:?}");
    stage.lab.sh("node3", &format!("grep -qx theirs /var/lib/hacluster/previous/*{FOREIGN_FILE}"))?;
    stage.expect_converged().map(drop)
}

/// Deletes the playbook while another package on node1 depends on one of its packages. Returns the
/// duration of the apply in seconds.
fn check_removal(stage: &mut Stage) -> Result<f64> {
    stage.lab.on_all(&HOSTS, "echo precious >/srv/drill/rows")?;
    stage.lab.sh("node1", "apt-get -q -y install lsof >/dev/null 2>&1")?;
    fs::remove_file(stage.workdir.path(PLAYBOOK)).map_err(|e| e.to_string())?;
    let planned = stage.expect(2, &["plan", "--detailed-exitcode"])?;
    for expected in [
        "- unit:drill.service, on all 4 nodes (playbook own no longer exists)",
        "- file:/etc/drill/drill.conf, on all 4 nodes",
        "- file:/etc/systemd/system/drill.service, on all 4 nodes",
        "- directory:/etc/drill, on all 4 nodes",
        "- package:liblsof0, on node2, node3, nas",
        ". package:sudo will be left in place and no longer managed, on all 4 nodes (the resource existed before hacluster managed it)",
        "node1 keeps package:liblsof0 (no longer declared): its removal would also remove lsof",
        "it is a data directory; `apply --allow-destroy` removes it",
        &format!(". file:{FOREIGN_FILE} will be left in place and no longer managed, on node3"),
    ] {
        ensure!(planned.stdout.contains(expected), "no '{expected}' in {}", planned.describe());
    }
    let drift = stage.expect(3, &["drift-check"])?;
    ensure!(!drift.stdout.contains("Drift:"), "a removal is not drift: {}", drift.describe());
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    ensure_removal_order(stage)?;
    let verify_remaining = "! systemctl is-active -q drill && ! systemctl is-enabled -q drill 2>/dev/null &&
        test ! -e /etc/drill -a ! -e /etc/systemd/system/drill.service -a -e /srv/drill/rows &&
        id drill >/dev/null && command -v sudo >/dev/null";
    stage.lab.on_all(&HOSTS, verify_remaining)?;
    stage.lab.sh("node1", "lsof -v 2>/dev/null")?;
    let verify_uninstalled = "test \"$(dpkg-query -W -f '${db:Status-Status}' liblsof0)\" != installed";
    stage.lab.on_all(&["node2", "node3", "nas"], verify_uninstalled)?;
    stage.expect_converged()?;
    Ok(applied.took.as_secs_f64())
}

/// Checks the order of the removals on node2 in the newest journal.
fn ensure_removal_order(stage: &Stage) -> Result {
    let runs = stage.workdir.journal_dir()?;
    let mut files: Vec<_> =
        fs::read_dir(&runs).map_err(|e| e.to_string())?.flatten().map(|e| e.path()).collect();
    files.sort();
    let last = fs::read_to_string(files.last().ok_or("no journal")?).map_err(|e| e.to_string())?;
    let ended: Vec<String> = last
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok())
        .filter(|record| record["record"] == "step_ended")
        .filter_map(|record| record["id"].as_str()?.strip_prefix("node2/").map(str::to_owned))
        .collect();
    let kinds: Vec<&str> = ended.iter().filter_map(|id| id.split(':').next()).collect();
    let expected = ["unit", "file", "file", "file", "package", "directory"];
    ensure!(kinds == expected, "node2's removals ended as {ended:?}");
    Ok(())
}

/// Checks that `--allow-destroy` removes the data directory and the user that owns it.
fn check_data_removal(stage: &mut Stage) -> Result {
    stage.lab.sh("node1", "apt-get -q -y remove lsof >/dev/null 2>&1")?;
    stage.expect(0, &["apply", "--auto-approve", "--allow-destroy"])?;
    stage.lab.on_all(&HOSTS, "test ! -e /srv/drill && ! id drill 2>/dev/null")?;
    let planned = stage.expect_converged()?;
    ensure!(!planned.stdout.contains("keeps"), "something is kept still: {}", planned.describe());
    Ok(())
}

/// Removes keepalived from all hosts and etcd from the NAS, destroys the NAS's etcd data, and then
/// restores the original inventory.
fn prune_members(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    let original_inventory =
        fs::read_to_string(stage.workdir.path("cluster.toml")).map_err(|e| e.to_string())?;
    for (name, address) in NODES.into_iter().zip(["101", "102", "103"]) {
        let line = format!("address = \"192.168.15.{address}\"");
        ensure!(original_inventory.contains(name), "the inventory has no {name}");
        stage.workdir.edit(&line, &format!("{line}\nroles = [\"-keepalived\"]"))?;
    }
    stage.workdir.edit("etcd_members = 2", "etcd_members = 2\nroles = [\"-keepalived\", \"-etcd\"]")?;
    let planned = stage.expect(0, &["plan"])?;
    ensure!(planned.stdout.contains("nas keeps "), "the NAS's data is not kept: {}", planned.describe());
    ensure!(planned.stdout.contains("- unit:keepalived.service, on all 4 nodes"), "{}", planned.describe());
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    let holders = cluster.vip_holders(&HOSTS)?;
    ensure!(holders.is_empty(), "the address is still on {holders:?}");
    let verify_removed = "! systemctl is-active -q keepalived && test ! -e /etc/keepalived/keepalived.conf";
    stage.lab.on_all(&HOSTS, verify_removed)?;
    let (healthy, _) = cluster.etcd_health("node1")?;
    ensure!(healthy == NODES && cluster.etcd_members("node1")?.len() == 3, "healthy: {healthy:?}");
    stage.lab.sh("nas", "test -d /var/lib/etcd-patroni/nas-a/member && ! pgrep -x etcd")?;
    stage.expect_converged()?;

    stage.expect(0, &["apply", "--auto-approve", "--allow-destroy"])?;
    stage.lab.sh("nas", "test ! -e /var/lib/etcd-patroni")?;
    stage.expect_converged()?;
    stage.workdir.write("cluster.toml", &original_inventory)?;
    let again = stage.expect(0, &["apply", "--auto-approve"])?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    stage.expect_converged()?;
    Ok(format!(
        "address gone, 5 votes to 3 in {:.1} s, all back in {:.1} s",
        applied.took.as_secs_f64(),
        again.took.as_secs_f64()
    ))
}
