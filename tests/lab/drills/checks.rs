//! Tests the resident checker together with keepalived, and the checks that share PostgreSQL's session.

use std::fs;

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "vip-checker",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: false,
        expected: "the VIP survives a restart of the checker, and is released if the checker hangs or is stopped",
        run: vip_checker,
    },
    Drill {
        name: "query-checks",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: true,
        expected: "a failing or slow query affects only its own check; collations are read in every database",
        run: query_checks,
    },
];

const HAS_VIP: &str = "ip -o address | grep -qF ' 192.168.15.200/'";

const RESTART_AND_CRASH: &str = "timeout 14 ip -o monitor address &
sleep 1; systemctl restart hacluster-checker; sleep 4; systemctl kill --signal=KILL hacluster-checker; wait";

fn vip_checker(stage: &mut Stage) -> Result<String> {
    let primary = stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    let wait = |stage: &Stage, script: &str, limit| {
        wait_for(script, seconds(limit), seconds(1), || stage.lab.sh(&primary, script))
    };
    let lacks_vip = format!("! {HAS_VIP}");
    wait(stage, HAS_VIP, 30)?;
    let events = stage.lab.sh(&primary, RESTART_AND_CRASH)?;
    ensure!(!events.contains("192.168.15.200"), "the VIP has moved: {events}");

    stage.lab.sh(&primary, "systemctl kill --signal=STOP hacluster-checker")?;
    wait(stage, &lacks_vip, 10)?;
    wait(stage, HAS_VIP, 30)?;

    stage.lab.sh(&primary, "systemctl stop hacluster-checker")?;
    wait(stage, &lacks_vip, 10)?;
    stage.expect(2, &["status"])?;
    let drift = stage.expect(2, &["drift-check"])?;
    ensure!(drift.stdout.contains("hacluster-checker.service"), "{}", drift.describe());
    stage.expect(0, &["apply", "--auto-approve"])?;
    // A primary that lacks the VIP for several seconds hands over.
    let primary = stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    stage.lab.sh(&primary, HAS_VIP)?;
    Ok("kept in a restart and a crash; released when frozen or stopped; the watchdog and apply recover"
        .to_owned())
}

const QUERIES: [(&str, &str); 5] = [
    ("broken", "select missing"),
    ("slow", "select pg_sleep(60) is null"),
    ("untrue", "select 1 = 2"),
    ("writing", "select lo_create(0) > 0"),
    ("valid", "select true where current_database() = 'postgres' -- it's \\quit"),
];

const ODD_DATABASE: &str = r#"runuser -u postgres -- psql -Xv ON_ERROR_STOP=1 <<'END'
create database "it's ""a"" \q é=?";
update pg_database set datcollversion = '1', datlocprovider = 'i', datlocale = 'en' where datname like 'it%';
END"#;

fn query_checks(stage: &mut Stage) -> Result<String> {
    let primary = stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    let mut text = "[playbook]\nname = 'queries'\ntitle = 'queries'\non = 'patroni'\n".to_owned();
    for (name, query) in QUERIES {
        text +=
            &format!("[[step]]\nname = '{name}'\ncommand = {{ run = 'true', unless.query = {query:?} }}\n");
    }
    fs::create_dir_all(stage.workdir.path("playbooks")).map_err(|error| error.to_string())?;
    let playbook = stage.workdir.write("playbooks/queries.toml", &text)?;
    let report = stage.expect(4, &["--json", "drift-check", "--trust-guards"])?.stdout;
    fs::remove_file(playbook).map_err(|error| error.to_string())?;
    let records = report.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok());
    let mut found: Vec<String> = records
        .filter_map(|one| {
            Some(format!("{} {}", one["id"].as_str()?.split_once(':')?.1, one["type"].as_str()?))
        })
        .collect();
    found.sort();
    found.dedup();
    ensure!(found == ["broken pending", "slow unreadable", "untrue pending", "writing pending"], "{report}");

    stage.lab.sh(&primary, ODD_DATABASE)?;
    let status = stage.expect(2, &["--json", "status"])?.stdout;
    ensure!(status.contains(r#"indexes on text in it's \"a\" \\q é=? may be corrupt"#), "{status}");
    Ok("five queries had their own results on all members; a database with an odd name was checked"
        .to_owned())
}
