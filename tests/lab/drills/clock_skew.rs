//! Drill for a clock skew of ten minutes, simulated with libfaketime on the control machine and in
//! the hosts' shell tools.
//!
//! The lock must work regardless. Changes must be refused, because they could issue certificates
//! that are not valid.

use std::fs;
use std::time::Duration;

use crate::command::{Output, Result, TimedCommand, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::{APPLY_TIMEOUT, Stage};
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "clock-skew",
    cases: &["F46"],
    tier: Tier::Full,
    start_state: StartState::Synchronous,
    modifies_hosts: true,
    expected: "the lock holds, 0 changes stay 0; a change is refused",
    run: |stage| stage.as_second_operator(check_clock_skew),
}];

const LIBRARY: &str = "/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1";
/// The path of libfaketime on the hosts.
const LIBRARY_ON_HOST: &str = "/usr/local/lib/drill-faketime.so";
/// The programs from which hacluster reads a host's time, each with the arguments that print it.
const TIME_COMMANDS: [(&str, &str); 2] = [("/usr/bin/date", "+%s"), ("/usr/bin/perl", "-e 'print time'")];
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

fn check_clock_skew(stage: &mut Stage) -> Result<String> {
    fs::create_dir_all(stage.workdir.path("playbooks")).map_err(|e| e.to_string())?;
    stage.workdir.write("playbooks/slow.toml", PLAYBOOK)?;
    install_faketime(stage, &["node2", "node3"])?;
    let (busy, taken) = skew_during_run(stage)?;
    let hosts = check_skewed_hosts(stage)?;
    for (program, _) in TIME_COMMANDS {
        stage.lab.on_all(&["node2", "node3"], &format!("mv -f {program}.real {program}"))?;
    }
    let control = check_skewed_control_machine(stage)?;
    stage.expect(0, &APPLY)?;
    stage.expect_converged()?;
    Ok(format!(
        "held through {busy} tries of others, then taken {taken} times, never twice; refused: hosts {hosts}, control {control}"
    ))
}

/// Copies libfaketime to `hosts` and returns its path there.
pub(super) fn install_faketime(stage: &Stage, hosts: &[&str]) -> Result<&'static str> {
    let library = fs::read(LIBRARY).map_err(|e| format!("{LIBRARY}: {e}"))?;
    let library = data_encoding::BASE64.encode(&library);
    stage.lab.on_all(hosts, &format!("base64 -d >{LIBRARY_ON_HOST} <<END\n{library}\nEND"))?;
    Ok(LIBRARY_ON_HOST)
}

/// Wraps the time commands of `host` so that they are wrong by `offset` seconds.
fn skew_host_clock(stage: &Stage, host: &str, offset: &str) -> Result {
    // For Perl, override `time` instead of using libfaketime, which needs shared memory that a read-only
    // probe cannot write.
    let calls = [
        format!("LD_PRELOAD={LIBRARY_ON_HOST} FAKETIME={offset} NO_FAKE_STAT=1 exec \"$0.real\""),
        format!(
            "exec \"$0.real\" \"-Mstrict ();BEGIN{{*CORE::GLOBAL::time=sub(){{CORE::time(){offset}}}}}\""
        ),
    ];
    for ((program, time_args), call) in TIME_COMMANDS.into_iter().zip(calls) {
        // Replace the program atomically, because a run is in progress.
        let wrap = format!(
            "ln {program} {program}.real; printf '%s\\n' '#!/bin/sh' '{call} \"$@\"' >{program}.new
            chmod 755 {program}.new; mv {program}.new {program}
            echo $(($({program} {time_args}) - $({program}.real {time_args})))"
        );
        let difference = stage.lab.sh(host, &wrap)?;
        let is_skewed =
            difference.trim().parse::<i64>().is_ok_and(|apart| (599..=601).contains(&apart.abs()));
        ensure!(is_skewed, "{host}: the clock of {program} is {difference} s apart");
    }
    Ok(())
}

/// Skews two hosts' clocks while a run holds the lock, and starts competing runs with a skewed
/// clock of their own. Returns how often they found the lock held and how often they acquired it.
fn skew_during_run(stage: &mut Stage) -> Result<(u64, u64)> {
    let holder =
        stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &["apply", "--auto-approve", "-v"]).start()?;
    wait_for("the slow step", seconds(30), Duration::from_millis(300), || {
        let outputs = stage.lab.on_all(&HOSTS, "cat /run/hacluster/running 2>/dev/null || :")?;
        if outputs.iter().all(|running| running.contains("command:slow")) {
            Ok(())
        } else {
            Err(format!("{outputs:?}"))
        }
    })?;
    skew_host_clock(stage, "node2", "+600")?;
    skew_host_clock(stage, "node3", "-600")?;
    let test_binary = crate::lab::suite_binary();
    let (test_binary, cache) =
        (test_binary.to_string_lossy().into_owned(), stage.lab.cache.to_string_lossy().into_owned());
    let races = with_clock_offset(
        stage.lab.in_network(seconds(300), &[&test_binary, "contend", &cache, RACES]),
        "+600",
    )
    .run()?
    .ok()?;
    let holder = holder.wait()?;
    ensure!(holder.status == 0 && holder.combined().contains("command:next: added"), "{}", holder.describe());
    let numbers: Vec<u64> = races.stdout.split_whitespace().filter_map(|field| field.parse().ok()).collect();
    let [taken, busy, overlaps, _] = numbers[..] else { return Err(races.describe()) };
    ensure!(overlaps == 0 && busy > 0, "{overlaps} times two held it, {busy} times it was busy");
    Ok((busy, taken))
}

/// Makes `call` run with a clock that is wrong by `offset` seconds.
fn with_clock_offset(call: TimedCommand, offset: &str) -> TimedCommand {
    call.env("LD_PRELOAD", LIBRARY).env("FAKETIME", offset)
}

/// Checks that, with two skewed hosts, an empty apply succeeds and a change is refused.
fn check_skewed_hosts(stage: &mut Stage) -> Result<String> {
    let clean = stage.expect(0, &["plan", "--detailed-exitcode"])?;
    ensure!(clean.stdout.contains("No changes"), "{}", clean.describe());
    stage.expect(0, &APPLY)?;
    let output = ensure_change_refused(stage, None)?;
    for expected in [
        "node2: the clock is ",
        "s ahead of the local clock",
        "node3: the clock is ",
        "s behind the local clock",
    ] {
        ensure!(
            output.combined().contains(expected),
            "'{expected}' is not in the output: {}",
            output.describe()
        );
    }
    ensure!(!output.combined().contains("node1: the clock"), "{}", output.describe());
    Ok("node2, node3".to_owned())
}

/// Checks that a skewed control machine reports every host's clock as wrong.
fn check_skewed_control_machine(stage: &mut Stage) -> Result<String> {
    for offset in ["+600", "-600"] {
        let output = ensure_change_refused(stage, Some(offset))?;
        let reported =
            HOSTS.iter().filter(|host| output.combined().contains(&format!("{host}: the clock is "))).count();
        ensure!(reported == HOSTS.len(), "{offset}: {reported} hosts are named: {}", output.describe());
        let clean = stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &["plan", "--detailed-exitcode"]);
        let clean = with_clock_offset(clean, offset).run()?;
        ensure!(clean.status == 0, "{offset}: {}", clean.describe());
    }
    Ok("+600, -600".to_owned())
}

/// Edits the playbook, checks that `apply` refuses the change, and restores the playbook. `offset`
/// skews the control machine's clock.
fn ensure_change_refused(stage: &mut Stage, offset: Option<&str>) -> Result<Output> {
    let other = PLAYBOOK.replace("drill-next", "drill-other");
    stage.workdir.write("playbooks/slow.toml", &other)?;
    let call = stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &APPLY);
    let call = if let Some(offset) = offset { with_clock_offset(call, offset) } else { call };
    let output = call.run()?;
    stage.workdir.write("playbooks/slow.toml", PLAYBOOK)?;
    ensure!(output.status == 1 && output.combined().contains("nothing was changed"), "{}", output.describe());
    stage.lab.on_all(&HOSTS, "test ! -e /var/tmp/drill-other")?;
    Ok(output)
}
