//! Drills for SSH connections: interruptions, packet loss, connection reuse and untrusted host
//! keys.

use std::thread::sleep;
use std::time::Instant;

use super::packet_filter::PacketFilter;
use super::{
    APPLY, add_drift, drifted_hosts, ensure_contains, fault_drill, run_and_recover, start_apply,
    write_playbook,
};
use crate::command::{Result, ensure, wait_for};
use crate::lab::{HOSTS, address, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;

pub const DRILLS: &[Drill] = &[
    fault_drill("link-drops", &["F16", "F17"], "reconnected, done once, <= 30 s more", |s| {
        run_and_recover(s, step_survives_link_outage)
    }),
    fault_drill("one-connection-per-host", &["F22"], "40 steps a host, 1 login each, 0 refused", |s| {
        run_and_recover(s, many_steps_share_one_connection)
    }),
    fault_drill("keys-not-trusted", &["F25", "F26"], "exit 4, pin command shown, 0 effects", |s| {
        run_and_recover(s, untrusted_host_keys_are_rejected)
    }),
    fault_drill("packets-lost", &["F28"], "10 % lost: done, or a clean second try", |s| {
        run_and_recover(s, apply_tolerates_packet_loss)
    }),
];

/// The duration of the network outage in seconds, which is longer than hacluster needs to detect
/// it.
const OUTAGE_SECONDS: u64 = 20;
/// The duration of the step during which the network fails, in seconds.
const STEP_SECONDS: u64 = 12;
/// The time in seconds that the run may take in addition to the outage and the step.
const MAX_OVERHEAD_SECONDS: f64 = 30.0;

/// Interrupts the connections to two hosts during a step, and checks that the step runs exactly
/// once. The step prints nothing on one host and prints continuously on the other.
fn step_survives_link_outage(stage: &mut Stage) -> Result<String> {
    let run = format!(
        "echo once >>/var/tmp/drill-cut; for i in $(seq {}); do [ \\\"$(uname -n)\\\" = node2 ] || echo line $i; sleep 0.1; done; echo done >>/var/tmp/drill-cut; touch /var/tmp/drill-cut-done",
        STEP_SECONDS * 10
    );
    write_playbook(
        stage,
        &format!(
            "[[step]]\nname    = \"slow\"\ncommand = {{ name = \"slow\", run = \"{run}\", creates = \"/var/tmp/drill-cut-done\" }}\n"
        ),
    )?;
    let start = Instant::now();
    let running = start_apply(stage)?;
    wait_for("the step", seconds(30), std::time::Duration::from_millis(200), || {
        ["node2", "node3"]
            .iter()
            .try_for_each(|host| stage.lab.enter(host, "test -e /var/tmp/drill-cut").map(drop))
    })?;
    let rule = format!("ip ADDRESS {{ {}, {} }} drop", address("node2"), address("node3"));
    let filter = PacketFilter::from_controller(&stage.lab, &rule)?;
    sleep(seconds(OUTAGE_SECONDS));
    drop(filter);
    let output = running.wait()?.ok()?;
    let took = start.elapsed().as_secs_f64();
    let logs = stage
        .lab
        .on_all(&HOSTS, "tr '\\n' ' ' </var/tmp/drill-cut; rm /var/tmp/drill-cut /var/tmp/drill-cut-done")?;
    ensure!(logs.iter().all(|log| log == "once done "), "done how often: {logs:?}: {}", output.describe());
    let max_seconds =
        MAX_OVERHEAD_SECONDS + f64::from(u32::try_from(OUTAGE_SECONDS + STEP_SECONDS).unwrap_or(u32::MAX));
    ensure!(took <= max_seconds, "it took {took:.0} s: {}", output.describe());
    Ok(format!(
        "cut for {OUTAGE_SECONDS} s in a step of {STEP_SECONDS} s: exit 0 after {took:.0} s, each once"
    ))
}

/// The number of steps per host, which can run in parallel.
const STEP_COUNT: usize = 40;

/// Returns the numbers of accepted logins and refused connections in the `sshd` log of each host.
fn login_counts(stage: &Stage) -> Result<Vec<(u32, u32)>> {
    let count = |host: &str| {
        let count = |pattern: &str| format!("journalctl -q -o cat -u ssh | grep -ciE '{pattern}' || :");
        let output = stage.lab.enter(
            host,
            &format!("{}\n{}", count("^Accepted publickey"), count("drop connection|maxstartups|refused")),
        )?;
        let mut numbers = output.lines().filter_map(|line| line.trim().parse().ok());
        numbers.next().zip(numbers.next()).ok_or_else(|| format!("{host}: no numbers: {output}"))
    };
    HOSTS.into_iter().map(count).collect()
}

fn many_steps_share_one_connection(stage: &mut Stage) -> Result<String> {
    let step = |n: usize| {
        format!("[[step]]\nname = \"s{n}\"\nfile = {{ path = \"/etc/drill.d/{n}\", content = \"{n}\\n\" }}\n")
    };
    let dir_step = "[[step]]\nname = \"folder\"\ndirectory = { path = \"/etc/drill.d\" }\n";
    let steps: Vec<String> = std::iter::once(dir_step.to_owned()).chain((0..STEP_COUNT).map(step)).collect();
    write_playbook(stage, &steps.concat())?;
    let before = login_counts(stage)?;
    stage.expect(0, &APPLY)?;
    let after = login_counts(stage)?;
    let has_one_login = |(before, after): (&(u32, u32), &(u32, u32))| (before.0 + 1, before.1) == *after;
    ensure!(before.iter().zip(&after).all(has_one_login), "logins and refusals: {before:?}, then {after:?}");
    stage.lab.on_all(&HOSTS, &format!("test $(ls /etc/drill.d | wc -l) = {STEP_COUNT}"))?;
    Ok(format!("{STEP_COUNT} steps on {} hosts, 1 login each", HOSTS.len()))
}

const KNOWN_HOSTS: &str = "known_hosts";

fn untrusted_host_keys_are_rejected(stage: &mut Stage) -> Result<String> {
    let trusted_keys = read(&stage.lab.cache.join(KNOWN_HOSTS))?;
    let file = stage.workdir.write(KNOWN_HOSTS, "")?;
    stage.workdir.edit(&format!("{}/{KNOWN_HOSTS}", stage.lab.cache.display()), &file.to_string_lossy())?;
    add_drift(stage, &["node1", "node2"])?;
    let none_trusted = stage.expect(4, &APPLY)?;
    ensure_contains(&none_trusted, &["untrusted host key", "SHA256:", "hacluster hosts trust"])?;
    ensure!(drifted_hosts(stage)? == ["node1", "node2"], "an untrusted host was changed");
    let revoke_node1 = |line: &str| {
        let is_node1 = line.starts_with(address("node1"));
        if is_node1 { format!("{line}\n@revoked {line}\n") } else { format!("{line}\n") }
    };
    stage.workdir.write(KNOWN_HOSTS, &trusted_keys.lines().map(revoke_node1).collect::<String>())?;
    let one_revoked = stage.expect(4, &APPLY)?;
    ensure_contains(&one_revoked, &["node1", "revoked", &format!("{KNOWN_HOSTS}:")])?;
    ensure!(drifted_hosts(stage)? == ["node1"], "node1 was changed, or node2 was not");
    Ok("no key pinned: exit 4, nothing done; one revoked: exit 4, the others done".to_owned())
}

fn apply_tolerates_packet_loss(stage: &mut Stage) -> Result<String> {
    add_drift(stage, &HOSTS)?;
    let hosts = HOSTS.map(address).join(", ");
    let filter = PacketFilter::from_controller(
        &stage.lab,
        &format!("ip ADDRESS {{ {hosts} }} numgen random mod 100 < 10 drop"),
    )?;
    let applied = stage.hacluster(&APPLY)?;
    drop(filter);
    ensure!([0, 4].contains(&applied.status), "{}", applied.describe());
    if applied.status != 0 {
        stage.expect(0, &APPLY)?;
    }
    ensure!(drifted_hosts(stage)?.is_empty(), "not repaired: {}", applied.describe());
    Ok(format!("exit {} after {:.1} s", applied.status, applied.took.as_secs_f64()))
}
