//! Drill for a clock skew of ten minutes, simulated with libfaketime on the control machine and in
//! the hosts' shell tools.
//!
//! The lock must work regardless. Changes must be refused, because they could issue certificates
//! that are not valid.

use std::fs;
use std::time::Duration;

use crate::command::{Call, Output, Result, ensure, wait_for};
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{APPLY_LIMIT, Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "clock-skew",
    cases: &["F46"],
    tier: Tier::Full,
    ground: Ground::Synchronous,
    disturbs: true,
    expected: "the lock holds, 0 changes stay 0; a change is refused",
    run: |stage| stage.as_another(skewed),
}];

const LIBRARY: &str = "/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1";
/// The path of libfaketime on the hosts.
const THERE: &str = "/usr/local/lib/drill-faketime.so";
/// The programs from which hacluster reads a host's time, each with the arguments that print it.
const CLOCKS: [(&str, &str); 2] = [("/usr/bin/date", "+%s"), ("/usr/bin/perl", "-e 'print time'")];
const APPLY: [&str; 2] = ["apply", "--auto-approve"];
const RACES: &str = "40";

/// A playbook with one long step, followed by a step that runs only if the lock is still held.
const PLAYBOOK: &str = r#"[playbook]
name  = "slow"
title = "the drill's"
on    = "base"

[[step]]
name    = "slow"
command = { name = "slow", run = "sleep 20; touch /var/tmp/drill-slow", creates = "/var/tmp/drill-slow" }

[[step]]
name    = "next"
after   = ["slow"]
command = { name = "next", run = "touch /var/tmp/drill-next", creates = "/var/tmp/drill-next" }
"#;

fn skewed(stage: &mut Stage) -> Result<String> {
    fs::create_dir_all(stage.folder.path("playbooks")).map_err(|e| e.to_string())?;
    stage.folder.write("playbooks/slow.toml", PLAYBOOK)?;
    bring_library(stage, &["node2", "node3"])?;
    let (busy, taken) = under_way(stage)?;
    let hosts = skewed_hosts(stage)?;
    for (program, _) in CLOCKS {
        stage.lab.on_all(&["node2", "node3"], &format!("mv -f {program}.real {program}"))?;
    }
    let control = skewed_control(stage)?;
    stage.expect(0, &APPLY)?;
    stage.expect_converged()?;
    Ok(format!(
        "held through {busy} tries of others, then taken {taken} times, never twice; refused: hosts {hosts}, control {control}"
    ))
}

/// Copies libfaketime to `hosts` and returns its path there.
pub(super) fn bring_library(stage: &Stage, hosts: &[&str]) -> Result<&'static str> {
    let library = fs::read(LIBRARY).map_err(|e| format!("{LIBRARY}: {e}"))?;
    let library = data_encoding::BASE64.encode(&library);
    stage.lab.on_all(hosts, &format!("base64 -d >{THERE} <<END\n{library}\nEND"))?;
    Ok(THERE)
}

/// Wraps the time commands of `host` so that they are wrong by `offset` seconds.
fn skew(stage: &Stage, host: &str, by: &str) -> Result {
    // Perl overrides `time` instead, because libfaketime shares memory with child processes, which
    // a probe's processes are not allowed to write.
    let calls = [
        format!("LD_PRELOAD={THERE} FAKETIME={by} NO_FAKE_STAT=1 exec \"$0.real\""),
        format!("exec \"$0.real\" \"-Mstrict ();BEGIN{{*CORE::GLOBAL::time=sub(){{CORE::time(){by}}}}}\""),
    ];
    for ((program, ask), call) in CLOCKS.into_iter().zip(calls) {
        // Replace the program atomically, because a run is in progress.
        let wrap = format!(
            "ln {program} {program}.real; printf '%s\\n' '#!/bin/sh' '{call} \"$@\"' >{program}.new
            chmod 755 {program}.new; mv {program}.new {program}
            echo $(($({program} {ask}) - $({program}.real {ask})))"
        );
        let apart = stage.lab.sh(host, &wrap)?;
        let skewed = apart.trim().parse::<i64>().is_ok_and(|apart| (599..=601).contains(&apart.abs()));
        ensure!(skewed, "{host}: the clock of {program} is {apart} s apart");
    }
    Ok(())
}

/// Skews two hosts' clocks while a run holds the lock, and starts contenders with a skewed clock of
/// their own. Returns how often they found the lock held and how often they acquired it.
fn under_way(stage: &mut Stage) -> Result<(u64, u64)> {
    let holder = stage.folder.hacluster(&stage.lab, APPLY_LIMIT, &APPLY).start()?;
    wait_for("the slow step", seconds(30), Duration::from_millis(300), || {
        let said = stage.lab.on_all(&HOSTS, "cat /run/hacluster/running 2>/dev/null || :")?;
        if said.iter().all(|running| running.contains("command:slow")) {
            Ok(())
        } else {
            Err(format!("{said:?}"))
        }
    })?;
    skew(stage, "node2", "+600")?;
    skew(stage, "node3", "-600")?;
    let own = std::env::current_exe().map_err(|e| e.to_string())?;
    let (own, cache) = (own.to_string_lossy().into_owned(), stage.lab.cache.to_string_lossy().into_owned());
    let races =
        behind(stage.lab.inside(seconds(300), &[&own, "contend", &cache, RACES]), "+600").run()?.ok()?;
    let holder = holder.wait()?;
    ensure!(holder.status == 0 && holder.both().contains("command:next: added"), "{}", holder.describe());
    let numbers: Vec<u64> = races.stdout.split_whitespace().filter_map(|word| word.parse().ok()).collect();
    let [taken, busy, double, _] = numbers[..] else { return Err(races.describe()) };
    ensure!(double == 0 && busy > 0, "{double} times two held it, {busy} times it was busy");
    Ok((busy, taken))
}

/// Makes `call` run with a clock that is wrong by `offset` seconds.
fn behind(call: Call, by: &str) -> Call {
    call.env("LD_PRELOAD", LIBRARY).env("FAKETIME", by)
}

/// Checks that, with two skewed hosts, an empty apply succeeds and a change is refused.
fn skewed_hosts(stage: &mut Stage) -> Result<String> {
    let clean = stage.expect(0, &["plan", "--detailed-exitcode"])?;
    ensure!(clean.stdout.contains("No changes"), "{}", clean.describe());
    stage.expect(0, &APPLY)?;
    let ended = refused(stage, None)?;
    for words in [
        "node2: its clock is ",
        "s ahead of this machine's",
        "node3: its clock is ",
        "s behind this machine's",
    ] {
        ensure!(ended.both().contains(words), "'{words}' is not said: {}", ended.describe());
    }
    ensure!(!ended.both().contains("node1: its clock"), "{}", ended.describe());
    Ok("node2, node3".to_owned())
}

/// Checks that a skewed control machine reports every host's clock as wrong.
fn skewed_control(stage: &mut Stage) -> Result<String> {
    for by in ["+600", "-600"] {
        let ended = refused(stage, Some(by))?;
        let named =
            HOSTS.iter().filter(|host| ended.both().contains(&format!("{host}: its clock is "))).count();
        ensure!(named == HOSTS.len(), "{by}: {named} hosts are named: {}", ended.describe());
        let clean = stage.folder.hacluster(&stage.lab, APPLY_LIMIT, &["plan", "--detailed-exitcode"]);
        let clean = behind(clean, by).run()?;
        ensure!(clean.status == 0, "{by}: {}", clean.describe());
    }
    Ok("+600, -600".to_owned())
}

/// Edits the playbook, checks that `apply` refuses the change, and restores the playbook. `offset`
/// skews the control machine's clock.
fn refused(stage: &mut Stage, by: Option<&str>) -> Result<Output> {
    let other = PLAYBOOK.replace("drill-next", "drill-other");
    stage.folder.write("playbooks/slow.toml", &other)?;
    let call = stage.folder.hacluster(&stage.lab, APPLY_LIMIT, &APPLY);
    let call = if let Some(by) = by { behind(call, by) } else { call };
    let ended = call.run()?;
    stage.folder.write("playbooks/slow.toml", PLAYBOOK)?;
    ensure!(ended.status == 1 && ended.both().contains("nothing was changed"), "{}", ended.describe());
    stage.lab.on_all(&HOSTS, "test ! -e /var/tmp/drill-other")?;
    Ok(ended)
}
