//! Drill for the automatic rollback of a configuration file that passes validation but breaks its
//! service.
//!
//! The old file must be restored and the service restarted at once. The error must show the service
//! log, no second member may get the file, and writes must continue.

use std::fs;
use std::path::Path;

use crate::command::{Output, Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, repository_root, seconds};
use crate::operator_dir::{plan_counts, read};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "bad-file-rolled-back",
    cases: &["F58"],
    tier: Tier::Full,
    start_state: StartState::Synchronous,
    modifies_hosts: true,
    expected: "<= 15 s (60 s where it runs alone), exit 1, one member touched, gap <= 5 s",
    run: |stage| stage.as_second_operator(roll_back_bad_files),
}];

/// The longest acceptable downtime, in seconds.
const MAX_DOWNTIME_SECS: f64 = 5.0;

/// An edit to a built-in template that breaks its service.
struct BadTemplateEdit {
    template: &'static str,
    from: &'static str,
    to: &'static str,
    /// The error from hacluster's own check of the file, or empty if the check accepts the file.
    check_error: &'static str,
    /// The built-in playbook that writes the file. The drill overrides it with a copy without
    /// checks.
    playbook: &'static str,
    /// The message that `apply` must show when the service fails.
    failure_message: &'static str,
    file: &'static str,
    list_processes: &'static str,
    unit: &'static str,
    /// The longest acceptable outage of the service, in seconds.
    max_outage_secs: f64,
}

const ETCD: BadTemplateEdit = BadTemplateEdit {
    template: "etcd/member.env.j2",
    from: "ETCD_PRE_VOTE=true\n",
    to: "ETCD_PRE_VOTE=true\nETCD_SNAPSHOT_COUNT=many\n",
    check_error: "ETCD_SNAPSHOT_COUNT is",
    playbook: "playbooks/etcd.toml",
    failure_message: "for ETCD_SNAPSHOT_COUNT: parse error",
    file: "/etc/hacluster/etcd-*.env",
    list_processes: "pgrep -x etcd",
    unit: "'etcd-patroni@*'",
    max_outage_secs: 15.0,
};

/// An edit with which etcd starts but cannot communicate with its peers.
const ETCD_ISOLATED: BadTemplateEdit = BadTemplateEdit {
    from: "ETCD_PEER_TRUSTED_CA_FILE=/etc/hacluster/pki/etcd-ca.crt\n",
    to: "ETCD_PEER_TRUSTED_CA_FILE=/etc/ssl/certs/ca-certificates.crt\n",
    check_error: "",
    failure_message: "is unhealthy after its restart",
    // The limit is high because `apply` keeps waiting for the etcd member, which might only be
    // slow.
    max_outage_secs: 60.0,
    ..ETCD
};

const KEEPALIVED: BadTemplateEdit = BadTemplateEdit {
    template: "keepalived/keepalived.conf.j2",
    from: "    virtual_router_id {{ router.id }}\n",
    to: "",
    check_error: "virtual_router_id is missing",
    playbook: "playbooks/keepalived.toml",
    failure_message: "permanent error CONFIG",
    file: "/etc/keepalived/keepalived.conf",
    list_processes: "pgrep -x keepalived",
    unit: "keepalived.service",
    max_outage_secs: 15.0,
};

fn roll_back_bad_files(stage: &mut Stage) -> Result<String> {
    stage.limit_downtime(MAX_DOWNTIME_SECS);
    let cluster = stage.cluster()?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    let etcd = check_rollback(stage, &ETCD)?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    let isolated = check_rollback(stage, &ETCD_ISOLATED)?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    let keepalived = check_rollback(stage, &KEEPALIVED)?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    Ok(format!("etcd away {etcd:.1} s, without the others {isolated:.1} s, keepalived {keepalived:.1} s"))
}

/// Returns a script that prints the time and the service's PIDs every 0.2 seconds.
fn pid_monitor_script(bad: &BadTemplateEdit) -> String {
    format!(
        "while [ ! -e /run/drill-stop ]; do echo \"$(date +%s.%N) \"$({}); sleep 0.2; done",
        bad.list_processes
    )
}

/// Returns the seconds between the last sample with the original PIDs and the first sample with the
/// final PIDs, or 0 if the PIDs are the same.
///
/// Short-lived processes in between count as part of the outage.
fn outage_secs(samples: &str) -> f64 {
    let row = |line: &str| -> Option<(f64, String)> {
        let (at, processes) = line.split_once(' ')?;
        Some((at.parse().ok()?, processes.to_owned()))
    };
    let rows: Vec<(f64, String)> = samples.lines().filter_map(row).collect();
    let (Some((_, before)), Some((_, after))) = (rows.first(), rows.last()) else { return f64::INFINITY };
    if before == after {
        return 0.0;
    }
    let last = rows.iter().rfind(|(_, processes)| processes == before);
    let last_unstable = rows.iter().rposition(|(_, processes)| processes != after);
    let first = last_unstable.and_then(|index| rows.get(index + 1));
    last.zip(first).map_or(f64::INFINITY, |(last, first)| first.0 - last.0)
}

/// Overrides a built-in playbook with a copy that has no file checks.
fn write_playbook_without_checks(stage: &Stage, playbook: &str) -> Result {
    let text = read(&repository_root().join(playbook))?;
    let remove_span = |line: &str, from: &str, to: &str| match line.split_once(from) {
        Some((head, tail)) => match tail.split_once(to) {
            Some((_, tail)) => format!("{head}{tail}"),
            None => line.to_owned(),
        },
        None => line.to_owned(),
    };
    let strip_checks = |line: &str| {
        let line = remove_span(&remove_span(line, "lint = \"", "\", "), "expect = {", "}, ");
        line.split_once(", validate = ").map_or(line.clone(), |(head, _)| format!("{head} }}"))
    };
    let text: Vec<String> = text.lines().map(strip_checks).collect();
    stage.workdir.write_copy(playbook, &text.join("\n")).map(drop)
}

/// Applies the edit, checks the rollback, and returns the longest service outage in seconds.
fn check_rollback(stage: &mut Stage, bad: &BadTemplateEdit) -> Result<f64> {
    let text = read(&repository_root().join("templates").join(bad.template))?;
    ensure!(text.contains(bad.from), "{} has no '{}'", bad.template, bad.from);
    let override_path =
        stage.workdir.write_copy(&format!("templates/{}", bad.template), &text.replace(bad.from, bad.to))?;
    let hash_files = format!("cat {} | sha256sum", bad.file);
    if !bad.check_error.is_empty() {
        let refused = stage.expect(1, &["plan"])?.combined();
        ensure!(
            refused.contains(bad.check_error),
            "our own check does not contain '{}': {refused}",
            bad.check_error
        );
    }
    write_playbook_without_checks(stage, bad.playbook)?;
    let files = stage.lab.on_all(&HOSTS, &hash_files)?;
    let before = stage.lab.on_all(&HOSTS, bad.list_processes)?;

    let (applied, outage) = apply_and_measure_outage(stage, bad)?;
    for expected in [bad.failure_message, "restored the previous content of", "with its previous files"] {
        ensure!(
            applied.combined().contains(expected),
            "'{expected}' is not in the output: {}",
            applied.describe()
        );
    }
    ensure!(!applied.combined().contains("not idempotent"), "{}", applied.describe());
    ensure!(outage <= bad.max_outage_secs, "away for {outage:.1} s");
    ensure!(
        stage.lab.on_all(&HOSTS, &hash_files)? == files,
        "other files than before: {}",
        applied.describe()
    );
    let after = stage.lab.on_all(&HOSTS, bad.list_processes)?;
    let touched = before.iter().zip(&after).filter(|(before, after)| before != after).count();
    ensure!(touched <= 1, "{touched} hosts have other processes: {before:?} {after:?}");
    check_state_after_rollback(stage, bad)?;
    check_harmless_override(stage, &override_path, &text)?;
    Ok(outage)
}

/// Checks that no pending restart or failed unit remains, and that the edit is planned again.
fn check_state_after_rollback(stage: &mut Stage, bad: &BadTemplateEdit) -> Result {
    let pending_restarts =
        stage.lab.on_all(&HOSTS, "ls /var/lib/hacluster/debt /var/lib/hacluster/undo 2>/dev/null || :")?;
    ensure!(
        pending_restarts.iter().all(|d| !d.contains(".service\n")),
        "pending restarts remain: {pending_restarts:?}"
    );
    stage.lab.on_all(
        &HOSTS,
        &format!("test -z \"$(systemctl list-units --state=failed --no-legend {})\"", bad.unit),
    )?;
    let planned = stage.expect(2, &["plan", "--detailed-exitcode"])?;
    let again = plan_counts(&planned.stdout)?;
    ensure!(
        again.is_some_and(|[add, change, remove]| change >= 4 && add + remove == 0),
        "{again:?} is planned again"
    );
    Ok(())
}

/// Checks that a harmless template override is still applied normally, and then removes it.
fn check_harmless_override(stage: &mut Stage, override_path: &Path, text: &str) -> Result {
    fs::write(override_path, format!("# right on {{{{ host.name }}}}\n{text}")).map_err(|e| e.to_string())?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    fs::remove_file(override_path).map_err(|e| e.to_string())?;
    stage.expect(0, &["apply", "--auto-approve"]).map(drop)
}

/// Runs the failing apply and returns its output and the longest service outage in seconds.
fn apply_and_measure_outage(stage: &mut Stage, bad: &BadTemplateEdit) -> Result<(Output, f64)> {
    let monitors: Vec<_> =
        HOSTS.iter().map(|host| stage.lab.start(host, &pid_monitor_script(bad))).collect::<Result<_>>()?;
    let applied = stage.expect(1, &["apply", "--auto-approve"]);
    stage.lab.on_all(&HOSTS, "touch /run/drill-stop")?;
    let mut outage: f64 = 0.0;
    for running in monitors {
        outage = outage.max(outage_secs(&running.wait()?.stdout));
    }
    stage.lab.on_all(&HOSTS, "rm /run/drill-stop")?;
    Ok((applied?, outage))
}
