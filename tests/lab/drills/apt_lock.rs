//! Tests `apply` while another process holds the APT lock. hacluster must name the process and wait
//! for it, and must eventually time out without killing it.

use std::fs;
use std::time::Duration;

use super::interrupted::ensure_nothing_left;
use crate::command::{Result, RunningCommand, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "apt-lock",
    cases: &["F38"],
    tier: Tier::Full,
    start_state: StartState::Synchronous,
    modifies_hosts: true,
    expected: "a 30 s lock is waited for; a permanent one times out and its PID is named",
    run: |stage| stage.as_second_operator(apply_waits_for_apt_lock),
}];

const HOST: &str = "node2";
const LOCK: &str = "/var/lib/dpkg/lock-frontend";
/// A script that holds the APT lock for `SECONDS` seconds, under the process name of Debian's
/// unattended upgrades.
const HOLD_LOCK_SCRIPT: &str = r#"perl -e '
use Fcntl; $0 = "unattended-upgr"; open my $f, ">", "/var/lib/dpkg/lock-frontend" or die $!;
my $l = pack "s s x4 q q i x4", F_WRLCK, 0, 0, 0, 0; fcntl $f, F_SETLK, $l or die $!;
open my $p, ">", "/run/drill-holder"; print $p $$; close $p; sleep SECONDS'"#;

fn hold_apt_lock(stage: &Stage, for_seconds: u64) -> Result<(RunningCommand, String)> {
    stage.lab.sh(HOST, "rm -f /run/drill-holder")?;
    let holder = stage.lab.start(HOST, &HOLD_LOCK_SCRIPT.replace("SECONDS", &for_seconds.to_string()))?;
    let pid = wait_for("a holder of apt's lock", seconds(10), Duration::from_millis(100), || {
        let pid = stage.lab.sh(HOST, "cat /run/drill-holder")?;
        if pid.is_empty() { Err("no pid yet".to_owned()) } else { Ok(pid) }
    })?;
    Ok((holder, format!("held by unattended-upgr (pid {pid})")))
}

fn require_package(stage: &Stage, package: &str) -> Result {
    let text = format!(
        "[playbook]\nname = \"tools\"\ntitle = \"the drill's\"\non = \"base\"\n\n[[step]]\nname = \"tools\"\npackage = [\"{package}\"]\n"
    );
    fs::create_dir_all(stage.workdir.path("playbooks")).map_err(|e| e.to_string())?;
    stage.workdir.write("playbooks/tools.toml", &text).map(drop)
}

fn apply_waits_for_apt_lock(stage: &mut Stage) -> Result<String> {
    let apply = ["apply", "--auto-approve"];
    let inode = stage.lab.sh(HOST, &format!("stat -c %i {LOCK}"))?;
    require_package(stage, "rsync")?;
    // The lock must outlast the plan and the first progress line.
    let (holder, held_by) = hold_apt_lock(stage, 30)?;
    let waited = stage.expect(0, &apply)?;
    holder.wait()?;
    let took = waited.took.as_secs_f64();
    let messages =
        [format!("waiting for apt on {HOST} ({held_by} for "), format!("apt on {HOST}: available after ")];
    for message in &messages {
        ensure!(
            waited.combined().contains(message),
            "'{message}' is not in the output: {}",
            waited.describe()
        );
    }
    ensure!(took < 60.0, "done only after {took:.0} s");

    // Shorten the timeout for the APT lock from its default of 300 s.
    stage.lab.sh(HOST, "systemctl set-environment HAC_APT_SECONDS=6")?;
    require_package(stage, "lsof")?;
    let (holder, held_by) = hold_apt_lock(stage, 60)?;
    let refused = stage.expect(1, &apply)?;
    let message = format!("timed out after 6 s waiting for the apt lock, {held_by}");
    ensure!(
        refused.combined().contains(&message),
        "'{message}' is not in the output: {}",
        refused.describe()
    );
    let kill_holder = format!("kill $(cat /run/drill-holder) && stat -c %i {LOCK}");
    ensure!(stage.lab.sh(HOST, &kill_holder)? == inode, "the lock file is another one");
    holder.wait()?;
    ensure_nothing_left(stage)?;
    stage.lab.sh(HOST, "systemctl unset-environment HAC_APT_SECONDS")?;
    stage.expect(0, &apply)?;
    stage.expect_converged()?;
    Ok(format!(
        "30 s: done in {took:.0} s; for ever: given up after 6 s ({:.0} s), {held_by}",
        refused.took.as_secs_f64()
    ))
}
