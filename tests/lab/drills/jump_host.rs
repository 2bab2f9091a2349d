//! Drill for connecting through a jump host as a user with sudo.
//!
//! The connection method must not change the plan. A host on which sudo requires a password must be
//! reported without blocking the other hosts.

use crate::command::{Result, TimedCommand, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, address, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "jump-and-sudo",
    cases: &["F29"],
    tier: Tier::Full,
    start_state: StartState::Synchronous,
    modifies_hosts: true,
    expected: "0 changes as ops through a trusted bastion; no sudo: exit 4",
    run: jump_and_sudo,
}];

const FILE: &str = "/etc/security/limits.d/60-hacluster.conf";
const BASTION: &str = "witness";
const KNOWN_HOSTS: &str = "known_hosts";
/// The largest acceptable ratio between the duration of an apply in which sudo fails on one host
/// and that of a normal apply.
const MAX_SLOWDOWN: f64 = 1.5;

/// Counts the logins as `ops` in a host's sshd log from source addresses that start with `from`.
fn count_logins(stage: &Stage, host: &str, from: &str) -> Result<usize> {
    let pattern = format!("Accepted publickey for ops from {from}");
    let count = format!("journalctl --no-pager -q -u ssh -o cat | grep -cF '{pattern}' || :");
    stage.lab.sh(host, &count)?.trim().parse().map_err(|e| format!("{host}: no number: {e}"))
}

fn jump_and_sudo(stage: &mut Stage) -> Result<String> {
    stage.lab.control(&["up", BASTION])?;
    let direct = stage.expect_converged()?.took;
    let bastion = address(BASTION);
    let jump = format!("user        = \"ops\"\njump        = [\"ops@{bastion}:22\"]");
    stage.workdir.edit("user        = \"root\"", &jump)?;
    check_untrusted_bastion(stage)?;
    let before = count_logins(stage, BASTION, "")?;
    let via_bastion = stage.expect_converged()?.took;
    let bastion_logins = count_logins(stage, BASTION, "")? - before;
    ensure!(bastion_logins == 1, "one plan logged in on {BASTION} {bastion_logins} times instead of once");
    for host in HOSTS {
        ensure!(count_logins(stage, host, bastion)? > 0, "{host} was not reached through {BASTION}");
    }
    stage.expect(0, &["drift-check"])?;
    let usual_secs = repair_drift(stage)?;
    check_sudo_password(stage, usual_secs)?;
    let seconds = (direct.as_secs_f64(), via_bastion.as_secs_f64());
    Ok(format!(
        "0 changes in {:.1} s (direct {:.1} s), 1 login on the bastion; no sudo: exit 4",
        seconds.1, seconds.0
    ))
}

/// Checks that a jump host with an unknown host key is not used until the key is trusted.
fn check_untrusted_bastion(stage: &mut Stage) -> Result {
    let (cache, bastion) = (stage.lab.cache.clone(), address(BASTION));
    let known = crate::operator_dir::read(&cache.join(KNOWN_HOSTS))?;
    let is_other_host = |line: &&str| !line.starts_with(bastion);
    let without: String = known.lines().filter(is_other_host).flat_map(|line| [line, "\n"]).collect();
    ensure!(without.len() < known.len(), "the lab's {KNOWN_HOSTS} has no {bastion}");
    let file = stage.workdir.write(KNOWN_HOSTS, &without)?;
    stage.workdir.edit(&format!("{}/{KNOWN_HOSTS}", cache.display()), &file.to_string_lossy())?;
    let name = format!("ops@{bastion}:22");
    let before = count_logins(stage, BASTION, "")?;
    let refused = stage.expect(4, &["plan"])?.combined();
    let expected = ["cannot be reached through their jump host", &format!("hacluster hosts trust {name}")];
    ensure!(expected.iter().all(|part| refused.contains(part)), "no hint is given:\n{refused}");
    ensure!(count_logins(stage, BASTION, "")? == before, "hacluster logged in to an untrusted bastion");
    let key = cache.join(format!("hostkeys/{BASTION}.pub")).display().to_string();
    let fingerprint = TimedCommand::new(seconds(5), ["ssh-keygen", "-lf", &key]).run()?.ok()?.stdout;
    let fingerprint = fingerprint.split(' ').nth(1).ok_or("no fingerprint")?.to_owned();
    stage.expect(0, &["hosts", "trust", &name, "--fingerprint", &fingerprint])?;
    stage.expect_converged().map(drop)
}

/// Detects and repairs drift through the jump host. Returns the duration of the apply in seconds.
fn repair_drift(stage: &mut Stage) -> Result<f64> {
    stage.lab.sh("node2", &format!("echo '# drill' >>{FILE}"))?;
    stage.expect(2, &["drift-check"])?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    Ok(applied.took.as_secs_f64())
}

/// Checks an apply in which sudo requires a password on one host.
fn check_sudo_password(stage: &mut Stage, usual_secs: f64) -> Result {
    stage.lab.sh("node3", "echo 'ops ALL=(ALL) ALL' >/etc/sudoers.d/ops")?;
    stage.lab.sh("node2", &format!("echo '# drill' >>{FILE}"))?;
    stage.lab.sh("node3", &format!("echo '# drill' >>{FILE}"))?;
    let applied = stage.expect(4, &["apply", "--auto-approve"])?;
    let (output, took) = (applied.combined(), applied.took.as_secs_f64());
    ensure!(
        took <= MAX_SLOWDOWN * usual_secs,
        "it was refused only after {took:.1} s, and {usual_secs:.1} s are usual"
    );
    for expected in [
        "node3: ops cannot become root: sudo requires a password",
        "`ops ALL=(root) NOPASSWD: ALL` to /etc/sudoers.d/zz-hacluster",
    ] {
        ensure!(output.contains(expected), "'{expected}' is not in the output: {}", applied.describe());
    }
    let count_edits = format!("grep -c drill {FILE} || :");
    ensure!(stage.lab.sh("node2", &count_edits)?.trim() == "0", "node2 is reachable but was not repaired");
    ensure!(stage.lab.sh("node3", &count_edits)?.trim() == "1", "node3 was repaired without root");
    // The sudoers line that the error suggests must fix the problem.
    stage.lab.sh("node3", "echo 'ops ALL=(root) NOPASSWD: ALL' >/etc/sudoers.d/zz-hacluster")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged().map(drop)
}
