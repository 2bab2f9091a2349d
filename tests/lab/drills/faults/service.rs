//! Drills in which a service gets an invalid configuration file or crashes shortly after it starts.

use std::fs;

use super::{APPLY, ensure_contains, fault_drill, run_and_recover, write_playbook};
use crate::cluster::parse_json;
use crate::command::{Result, ensure};
use crate::drills::rolling::newest_journal;
use crate::inserter::unix_time;
use crate::lab::{HOSTS, repository_root};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;

pub const DRILLS: &[Drill] = &[
    fault_drill(
        "bad-file-never-swapped",
        &["F55", "F56"],
        "stopped before the swap; cut anywhere: refused; gap <= 2 s",
        |s| run_and_recover(s, invalid_config_is_never_installed),
    ),
    fault_drill(
        "service-crash-rolled-back",
        &["F59"],
        "a crash within 3 s is rolled back <= 15 s after the plan",
        |s| run_and_recover(s, crashing_service_is_rolled_back),
    ),
];

const TEMPLATE: &str = "keepalived/keepalived.conf.j2";
const PLAYBOOK: &str = "playbooks/keepalived.toml";
/// The number of lines between the points at which the template is truncated. A separate test
/// truncates the rendered file at every line.
const TRUNCATION_STEP: usize = 4;

fn override_template(stage: &Stage, text: &str) -> Result {
    stage.workdir.write_copy(&format!("templates/{TEMPLATE}"), text).map(drop)
}

fn invalid_config_is_never_installed(stage: &mut Stage) -> Result<String> {
    let text = read(&repository_root().join("templates").join(TEMPLATE))?;
    let show_state = "sha256sum /etc/keepalived/keepalived.conf; pgrep -x keepalived; systemctl show -p ActiveEnterTimestampMonotonic keepalived";
    let before = stage.lab.on_all(&HOSTS, show_state)?;
    let lines: Vec<&str> = text.lines().collect();
    let mut cuts = 0;
    for end in (1..lines.len()).rev().step_by(TRUNCATION_STEP) {
        override_template(stage, &format!("{}\n", lines[..end].join("\n")))?;
        stage.expect(1, &APPLY)?;
        cuts += 1;
    }
    // An unknown keyword must be caught by hacluster's lint and, once the lint is removed, by
    // keepalived's own checker.
    override_template(
        stage,
        &text.replace("    virtual_router_id", "    virtual_rooter_id 5\n    virtual_router_id"),
    )?;
    let linted = stage.expect(1, &APPLY)?;
    ensure_contains(&linted, &["virtual_rooter_id"])?;
    let builtin = read(&repository_root().join(PLAYBOOK))?;
    ensure!(builtin.contains("lint = \"keepalived\", "), "{PLAYBOOK} has no lint to take away");
    stage.workdir.write_copy(PLAYBOOK, &builtin.replace("lint = \"keepalived\", ", ""))?;
    let checked = stage.expect(1, &APPLY)?;
    ensure_contains(&checked, &["the validation command rejected the new content"])?;
    let after = stage.lab.on_all(&HOSTS, show_state)?;
    ensure!(before == after, "before {before:?}\nafter {after:?}");
    fs::remove_file(stage.workdir.path("templates").join(TEMPLATE)).map_err(|e| e.to_string())?;
    stage.expect(0, &APPLY)?;
    stage.limit_downtime(2.0);
    Ok(format!("{cuts} cuts and an unknown word refused, by lint and by keepalived -t; same processes"))
}

fn write_service_playbook(stage: &Stage, program: &str) -> Result {
    write_playbook(
        stage,
        &format!(
            "[[step]]\nname = \"unit file\"\nfile = {{ path = \"/etc/systemd/system/drill-dies.service\", content = \"[Service]\\nExecStart=/bin/sh /etc/drill-dies\\n\" }}\nnotify = [\"service\"]\n
[[step]]\nname = \"program\"\nfile = {{ path = \"/etc/drill-dies\", content = \"{program}\\n\" }}\nnotify = [\"service\"]\n
[[step]]\nname = \"service\"\nunit = {{ name = \"drill-dies.service\", state = \"started\" }}\n"
        ),
    )
}

fn crashing_service_is_rolled_back(stage: &mut Stage) -> Result<String> {
    write_service_playbook(stage, "exec sleep infinity")?;
    stage.expect(0, &APPLY)?;
    write_service_playbook(stage, "sleep 2; echo no more of this; exit 3")?;
    let failed = stage.expect(1, &APPLY)?;
    let ended = unix_time();
    // The run starts after the plan, whose duration depends on the inventory.
    let run_started = parse_json(newest_journal(stage)?.lines().next().unwrap_or_default())?;
    let took = ended - run_started["time"].as_f64().ok_or("the journal has no start time")?;
    ensure_contains(
        &failed,
        &[
            "no more of this",
            "restored the previous content of /etc/drill-dies",
            "drill-dies.service is running again with its previous files",
        ],
    )?;
    stage.lab.on_all(
        &HOSTS,
        "systemctl is-active -q drill-dies && grep -qx 'exec sleep infinity' /etc/drill-dies",
    )?;
    ensure!(took <= 15.0, "it took {took:.1} s");
    // The rollback must restore the old file exactly, so the old playbook has nothing to change.
    write_service_playbook(stage, "exec sleep infinity")?;
    stage.expect_converged()?;
    Ok(format!(
        "dead after 2 s on {} hosts, old file and process back, exit 1 after {took:.1} s",
        HOSTS.len()
    ))
}
