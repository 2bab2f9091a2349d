//! Drill for the automatic rollback of changes that would lock the operator out.
//!
//! The host must revert such a change by itself, even if `apply` is killed or the host loses power.
//! A harmless change must stay, even if it drops hacluster's own connection.

use std::fs;

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::inserter::unix_time;
use crate::lab::{HOSTS, NODES, seconds};
use crate::operator_dir::plan_counts;
use crate::runner::Drill;
use crate::stage::{APPLY_TIMEOUT, Stage};
use crate::tier::Tier;

use super::interrupted::ensure_nothing_left;

pub const DRILLS: &[Drill] = &[Drill {
    name: "lockout-reverts",
    cases: &["F19", "F20"],
    tier: Tier::Full,
    start_state: StartState::Synchronous,
    modifies_hosts: true,
    expected: "rolled back in <= 40 s, one host touched; a valid change survives an sshd restart",
    run: |stage| stage.as_second_operator(check_lockout_protection),
}];

const PLAYBOOK: &str = "playbooks/logins.toml";
const SSHD_CONFIG: &str = "/etc/ssh/sshd_config.d/10-drill.conf";
const SUDOERS_FILE: &str = "/etc/sudoers.d/zz-drill";
/// The longest acceptable duration of a reverted `apply`, in seconds: the host's 30-second rollback
/// timer plus the rest of the run.
const MAX_ROLLBACK_SECS: f64 = 40.0;

fn login_playbook(path: &str, mode: &str, line: &str) -> String {
    format!(
        "[playbook]\nname = \"logins\"\ntitle = \"the drill's\"\non = \"base\"\nneeds = [\"base\"]\n
[[step]]\nname = \"logins\"\nconfirm = true\nnotify = [\"ssh\"]
file = {{ path = \"{path}\", mode = \"{mode}\", content = \"{line}\\n\" }}\n
[[step]]\nname = \"ssh\"\nunit = {{ name = \"ssh.service\", state = \"started\", on_change = \"reload\" }}\n"
    )
}

fn write_playbook(stage: &Stage, text: &str) -> Result {
    fs::create_dir_all(stage.workdir.path("playbooks")).map_err(|e| e.to_string())?;
    stage.workdir.write(PLAYBOOK, text).map(drop)
}

fn check_lockout_protection(stage: &mut Stage) -> Result<String> {
    stage.workdir.edit("user        = \"root\"", "user        = \"ops\"")?;
    stage.expect_converged()?;
    // The drill's playbook manages `ssh.service` from here on. The unit predates hacluster, so it
    // must keep running when the hardening is removed.
    stage.workdir.edit("hardened    = true", "hardened    = false")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.lab.on_all(&HOSTS, "systemctl is-active ssh.service && systemctl is-enabled ssh.service")?;
    let users =
        check_rollback(stage, SSHD_CONFIG, &login_playbook(SSHD_CONFIG, "0644", "AllowUsers nobody"))?;
    let sudo =
        check_rollback(stage, SUDOERS_FILE, &login_playbook(SUDOERS_FILE, "0440", "ops ALL=(ALL) ALL"))?;
    let killed = check_rollback_after_kill(stage)?;
    write_playbook(stage, &login_playbook(SSHD_CONFIG, "0644", "ClientAliveInterval 33"))?;
    let good = stage.expect(0, &["apply", "--auto-approve"])?;
    let confirmations = good.combined().matches(CONFIRMED).count();
    ensure!(confirmations >= HOSTS.len(), "not confirmed on all hosts: {}", good.describe());
    std::thread::sleep(seconds(31));
    stage.lab.on_all(
        &HOSTS,
        &format!("grep -q 33 {SSHD_CONFIG} && sshd -T | grep -qix 'clientaliveinterval 33'"),
    )?;
    stage.expect_converged()?;
    let reconnect = check_reconnect(stage)?;
    let firewall = check_firewall_rollback(stage)?;
    let booted = check_rollback_at_boot(stage)?;
    Ok(format!(
        "back after {users:.0} s (AllowUsers), {sudo:.0} s (sudo), {firewall:.0} s (firewall), {killed:.0} s (Port, apply killed), {booted:.0} s (AllowUsers, power cut and back); good: {:.1} s, with our connections cut {reconnect:.1} s",
        good.took.as_secs_f64()
    ))
}

const DROP_IN: &str = "/etc/systemd/system/ssh.service.d";
const CONFIRMED: &str = "a new SSH connection succeeded, so the change is confirmed";

/// Checks that a run reconnects, confirms and continues when its own step restarts sshd and closes
/// all connections. Returns the duration of the apply in seconds.
fn check_reconnect(stage: &mut Stage) -> Result<f64> {
    let drop_in = "[Service]\\nKillMode=control-group\\n";
    let install_drop_in =
        format!("mkdir {DROP_IN}; printf '{drop_in}' >{DROP_IN}/drill.conf; systemctl daemon-reload");
    stage.lab.on_all(&HOSTS, &install_drop_in)?;
    let restart =
        login_playbook(SSHD_CONFIG, "0644", "ClientAliveInterval 34").replace("\"reload\"", "\"restart\"");
    let next_step = "\n[[step]]\nname = \"next\"\nafter = [\"ssh\"]\nfile = { path = \"/etc/drill-next\", content = \"next\\n\" }\n";
    write_playbook(stage, &format!("{restart}{next_step}"))?;
    let before = sshd_pids_and_logins(stage)?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    let after = sshd_pids_and_logins(stage)?;
    let output = applied.combined();
    ensure!(
        output.matches(CONFIRMED).count() >= HOSTS.len(),
        "not confirmed on all hosts: {}",
        applied.describe()
    );
    for (host, ((old_pid, logins), (new_pid, logins_after))) in HOSTS.iter().zip(before.iter().zip(&after)) {
        ensure!(old_pid != new_pid, "{host}: sshd was not restarted: {}", applied.describe());
        // The run logs in at the start, after the interrupted step, and to confirm the change.
        ensure!(
            *logins_after >= logins + 3,
            "{host}: {} logins: {}",
            logins_after - logins,
            applied.describe()
        );
    }
    stage
        .lab
        .on_all(&HOSTS, "grep -qx next /etc/drill-next && sshd -T | grep -qix 'clientaliveinterval 34'")?;
    std::thread::sleep(seconds(31));
    stage
        .lab
        .on_all(&HOSTS, &format!("grep -q 34 {SSHD_CONFIG} && rm -r {DROP_IN} && systemctl daemon-reload"))?;
    let again = stage.expect(0, &["apply", "--auto-approve"])?;
    ensure!(plan_counts(&again.stdout)?.is_none_or(|c| c == [0; 3]), "changes twice: {}", again.describe());
    stage.expect_converged()?;
    Ok(applied.took.as_secs_f64())
}

/// Returns each host's sshd PID and the number of logins as `ops`.
fn sshd_pids_and_logins(stage: &Stage) -> Result<Vec<(String, usize)>> {
    let script = "systemctl show -P MainPID ssh.service; journalctl -q -o cat -u ssh.service | grep -c '^Accepted publickey for ops ' || :";
    let parse_output = |output: String| {
        let (pid, logins) = output.trim().split_once('\n').ok_or_else(|| format!("no numbers: {output}"))?;
        Ok((pid.to_owned(), logins.parse().map_err(|e| format!("{output}: {e}"))?))
    };
    stage.lab.on_all(&HOSTS, script)?.into_iter().map(parse_output).collect()
}

/// Returns, for each host, the modification times of the directories that a change would write to,
/// and any pending sshd restart.
fn change_markers(stage: &Stage, hosts: &[&str]) -> Result<Vec<String>> {
    stage.lab.on_all(
        hosts,
        "stat -c %y /etc/ssh/sshd_config.d /etc/sudoers.d; cat /var/lib/hacluster/debt/ssh* 2>/dev/null || :",
    )
}

fn ensure_absent(stage: &Stage, path: &str) -> Result {
    stage.lab.on_all(&HOSTS, &format!("test ! -e {path}")).map(drop)
}

/// Checks that the first host reverts the change, that no other host is touched, and that the plan
/// still shows the change. Returns the duration of the apply in seconds.
fn check_rollback(stage: &mut Stage, path: &str, playbook: &str) -> Result<f64> {
    write_playbook(stage, playbook)?;
    let before = change_markers(stage, &NODES)?;
    let applied = stage.expect(1, &["apply", "--auto-approve"])?;
    let took = applied.took.as_secs_f64();
    let expected = "nas rolled back the change and is reachable again";
    ensure!(
        applied.combined().contains(expected),
        "'{expected}' is not in the output: {}",
        applied.describe()
    );
    ensure!(took <= MAX_ROLLBACK_SECS, "it took {took:.0} s: {}", applied.describe());
    ensure!(change_markers(stage, &NODES)? == before, "another host was touched: {}", applied.describe());
    ensure_absent(stage, path)?;
    let planned = stage.expect(2, &["plan", "--detailed-exitcode"])?;
    ensure!(planned.stdout.contains(&format!("+ file:{path}, on all 4 nodes")), "{}", planned.describe());
    Ok(took)
}

/// Checks the rollback of firewall rules that exclude the control machine. Returns the duration of
/// the apply in seconds.
fn check_firewall_rollback(stage: &mut Stage) -> Result<f64> {
    let (lab_network, other_network) = ("ssh_from = [\"192.168.15.0/24\"]", "ssh_from = [\"10.99.0.0/24\"]");
    stage.workdir.edit(lab_network, other_network)?;
    let rules = "nft -s list chain inet hacluster input; sha256sum /etc/hacluster-firewall.nft";
    let before = stage.lab.on_all(&HOSTS, rules)?;
    let applied = stage.expect(1, &["apply", "--auto-approve"])?;
    let took = applied.took.as_secs_f64();
    let expected = "rolled back the change and is reachable again";
    ensure!(
        applied.combined().contains(expected),
        "'{expected}' is not in the output: {}",
        applied.describe()
    );
    ensure!(took <= MAX_ROLLBACK_SECS, "it took {took:.0} s: {}", applied.describe());
    ensure!(
        stage.lab.on_all(&HOSTS, rules)? == before,
        "not all rules are as before: {}",
        applied.describe()
    );
    stage.workdir.edit(other_network, lab_network)?;
    stage.expect_converged()?;
    Ok(took)
}

/// Checks that the host reverts a change when `apply` is killed before it can confirm the change.
/// Returns the seconds until port 22 is open again.
fn check_rollback_after_kill(stage: &mut Stage) -> Result<f64> {
    write_playbook(stage, &login_playbook(SSHD_CONFIG, "0644", "Port 2222"))?;
    let call = stage.workdir.hacluster(&stage.lab, seconds(9), &["apply", "--auto-approve"]).start()?;
    let ensure_listening = |stage: &Stage, port: u16| {
        let sockets = stage.lab.enter("nas", "ss -Hltn")?;
        ensure!(
            sockets.lines().any(|l| l.contains(&format!("0.0.0.0:{port} "))),
            "{port} is shut: {sockets}"
        );
        Ok(())
    };
    wait_for("port 2222", seconds(20), seconds(1), || ensure_listening(stage, 2222))?;
    let locked_out_at = unix_time();
    call.wait()?;
    wait_for("port 22 again", seconds(45), seconds(1), || ensure_listening(stage, 22))?;
    let took = unix_time() - locked_out_at;
    ensure!(took <= MAX_ROLLBACK_SECS, "port 22 was open again after {took:.0} s");
    ensure_absent(stage, SSHD_CONFIG)?;
    stage.expect(2, &["plan", "--detailed-exitcode"])?;
    Ok(took)
}

/// Returns the rollback state and logs of the NAS, for a failure message.
fn rollback_diagnostics(stage: &Stage) -> String {
    let script = format!(
        "cat {SSHD_CONFIG}; ls -lR /run/hacluster /var/lib/hacluster/undo; cat /var/lib/hacluster/undo/.guard/*ed
        ls -l /etc/systemd/system/*/hacluster-revert.service; journalctl -q --no-pager -b -u hacluster-revert.service -u 'ssh*'"
    );
    stage.lab.enter("nas", &format!("{{ {script}; }} 2>&1")).unwrap_or_else(|error| error)
}

/// Cuts the power of a locked-out host before its rollback timer fires.
///
/// The host must restore the old configuration during boot, before sshd starts. Returns the seconds
/// until SSH works again.
fn check_rollback_at_boot(stage: &mut Stage) -> Result<f64> {
    stage.allow_outage("nas");
    write_playbook(stage, &login_playbook(SSHD_CONFIG, "0644", "AllowUsers nobody"))?;
    let before = change_markers(stage, &NODES)?;
    let call = stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &["apply", "--auto-approve"]).start()?;
    let lockout_check =
        "test -e /var/lib/hacluster/undo/.guard/armed && sshd -T | grep -qix 'allowusers nobody'
        test -L /etc/systemd/system/sysinit.target.wants/hacluster-revert.service
        ! journalctl -q -o cat -u hacluster-revert.service | grep -q Finished";
    let lockout_check = format!("set -e\n{lockout_check}");
    wait_for("the NAS rejects logins", seconds(20), seconds(1), || {
        stage.lab.enter("nas", &lockout_check).map(drop)
    })?;
    let killed_at = unix_time();
    stage.lab.control(&["kill", "nas"])?;
    // `lab boot` returns only when the host accepts SSH connections.
    stage.lab.control(&["boot", "nas"]).map_err(|why| format!("{why}\n{}", rollback_diagnostics(stage)))?;
    let took = unix_time() - killed_at;
    let applied = call.wait()?;
    ensure!(applied.status == 1, "{}", applied.describe());
    stage.lab.sh(
        "nas",
        &format!(
            "grep -qx 'ClientAliveInterval 34' {SSHD_CONFIG} && test -e /var/lib/hacluster/undo/.guard/reverted"
        ),
    )?;
    ensure!(change_markers(stage, &NODES)? == before, "another host was touched: {}", applied.describe());
    ensure_nothing_left(stage)?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    write_playbook(stage, &login_playbook(SSHD_CONFIG, "0644", "ClientAliveInterval 34"))?;
    // The host has restored the sshd configuration, so this apply adds and changes nothing. It only removes
    // resources of an earlier playbook.
    let again = stage.expect(0, &["apply", "--auto-approve"])?;
    ensure!(plan_counts(&again.stdout)?.is_some_and(|c| c[..2] == [0; 2]), "changes: {}", again.describe());
    stage.expect_converged()?;
    Ok(took)
}
