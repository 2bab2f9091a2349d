//! Drills in which a host reboots during a step, runs out of disk space, loses DNS or has an
//! unusual configuration.

use std::time::Duration;

use super::{
    APPLY, DRIFT_FILE, add_drift, drifted_hosts, ensure_contains, fault_drill, run_and_recover, start_apply,
    write_playbook,
};
use crate::command::{Result, ensure, wait_for};
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;

pub const DRILLS: &[Drill] = &[
    fault_drill("reboot-during-step", &["F32"], "the run reports the reboot; the next one resumes", |s| {
        run_and_recover(s, apply_resumes_after_reboot)
    }),
    fault_drill("full-disk", &["F34", "F35"], "refused up front; mid-run, the old file is kept", |s| {
        run_and_recover(s, full_disk_keeps_old_file)
    }),
    fault_drill(
        "unusual-hosts",
        &["F37", "F52"],
        "/tmp full and noexec, umask 000, leftovers: no effect",
        |s| run_and_recover(s, unusual_hosts_converge),
    ),
    fault_drill("dns-down", &["F47"], "applied, Patroni restarts, gap <= 2 s", |s| {
        run_and_recover(s, cluster_works_without_dns)
    }),
];

/// Cuts the power of a host during a package installation, boots it, and checks that the next
/// `apply` completes the installation.
fn apply_resumes_after_reboot(stage: &mut Stage) -> Result<String> {
    super::apt::publish_package(
        stage,
        "drill-slow",
        "1",
        "echo begun >>/var/tmp/drill-begun; sync; sleep 8",
    )?;
    write_playbook(stage, "[[step]]\nname = \"package\"\npackage = [\"drill-slow\"]\n")?;
    let running = start_apply(stage)?;
    wait_for("the package's script", seconds(60), Duration::from_millis(300), || {
        stage.lab.enter("node3", "test -e /var/tmp/drill-begun")
    })?;
    stage.allow_outage("node3");
    stage.lab.control(&["kill", "node3"])?;
    stage.lab.control(&["boot", "node3"])?;
    let interrupted = running.wait()?;
    ensure!([0, 1, 4].contains(&interrupted.status), "{}", interrupted.describe());
    ensure!(
        interrupted.status == 0 || interrupted.combined().contains("node3"),
        "{}",
        interrupted.describe()
    );
    stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    let package_state =
        stage.lab.sh("node3", "dpkg-query -W -f '${db:Status-Abbrev}' drill-slow 2>/dev/null || :")?;
    let next = stage.expect(0, &APPLY)?;
    stage.expect_converged()?;
    stage.lab.on_all(&HOSTS, "dpkg-query -W -f '${db:Status-Status}\\n' drill-slow | grep -qx installed")?;
    stage.lab.on_all(&HOSTS, "test -z \"$(dpkg --audit)\" && rm -f /var/tmp/drill-begun")?;
    let text = format!(
        "exit {} after {:.0} s, the package was '{}'; the next run did it in {:.1} s",
        interrupted.status,
        interrupted.took.as_secs_f64(),
        package_state.trim(),
        next.took.as_secs_f64()
    );
    Ok(text)
}

/// A script that mounts a copy of `/etc` with only 100 KiB free over `/etc`.
const FILL_ETC: &str = "set -e
mkdir -p /run/drill-etc
mount -t tmpfs -o size=64m,mode=0755 drill /run/drill-etc
cp -a /etc/. /run/drill-etc/
mount --bind /run/drill-etc /etc
free=$(df -P -k /etc | sed -n '2s/.* \\([0-9][0-9]*\\)  *[0-9]*% .*/\\1/p')
fallocate -l $(((free - 100) * 1024)) /etc/.drill-filler
df -P -k /etc | tail -n 1";
const RESTORE_ETC: &str =
    "umount /etc || umount -l /etc; umount /run/drill-etc && rmdir /run/drill-etc; ! mountpoint -q /etc";

const DIR: &str = "/etc/drill.d";

fn write_file_playbook(stage: &Stage, text: &str) -> Result {
    write_playbook(
        stage,
        &format!(
            "[[step]]\nname = \"folder\"\ndirectory = {{ path = \"{DIR}\" }}\n\n[[step]]\nname = \"file\"\nfile = {{ path = \"{DIR}/file\", content = \"{text}\" }}\n"
        ),
    )
}

fn full_disk_keeps_old_file(stage: &mut Stage) -> Result<String> {
    write_file_playbook(stage, "old\\n")?;
    stage.expect(0, &APPLY)?;
    add_drift(stage, &["node1", "node2"])?;
    stage.lab.sh("node1", FILL_ETC)?;
    let refused = stage.expect(1, &APPLY);
    stage.lab.sh("node1", RESTORE_ETC)?;
    ensure_contains(&refused?, &["node1: /etc has 0 MiB free, but 64 MiB are required"])?;
    ensure!(drifted_hosts(stage)? == ["node1", "node2"], "something was changed before the refusal");
    stage.expect(0, &APPLY)?;
    // The remaining disk faults make `apply` fail during the write, because the preflight check
    // covers only standard file systems such as that of `/etc`.
    write_file_playbook(stage, &format!("{}\\n", "x".repeat(300_000)))?;
    let blocks = check_failed_write(stage, "size=128k", "full (")?;
    let inodes = check_failed_write(stage, "size=8m,nr_inodes=4", "has no free inodes")?;
    write_file_playbook(stage, "old\\n")?;
    Ok(format!("refused at 100 KiB; {blocks}; {inodes}"))
}

/// Mounts a small file system on `DIR` on one host and checks that `apply` fails there, keeps the
/// old file and leaves no temporary file. Returns the cause that `apply` reports.
fn check_failed_write(stage: &mut Stage, options: &str, expected: &str) -> Result<String> {
    let mount = format!(
        "set -e; mount -t tmpfs -o {options},mode=0755 drill {DIR}; echo old >{DIR}/file; case {options} in *nr_inodes*) n=0; while touch {DIR}/f$n 2>/dev/null; do n=$((n + 1)); done ;; esac"
    );
    stage.lab.sh("node2", &mount)?;
    let failed = stage.expect(1, &APPLY);
    let remaining =
        stage.lab.sh("node2", &format!("cat {DIR}/file; ls -A {DIR} | grep hacluster || :; umount {DIR}"))?;
    let failed = failed?;
    ensure_contains(&failed, &["node2", &format!("{DIR}/file was not written and is unchanged"), expected])?;
    ensure!(remaining == "old\n", "on node2 is left: {remaining}");
    let error_line =
        failed.combined().lines().find(|line| line.contains(expected)).unwrap_or_default().to_owned();
    Ok(error_line.split(": ").last().unwrap_or_default().trim().chars().take(60).collect())
}

/// Checks that `apply` works on three unusual hosts: one with a full `noexec` `/tmp`, one with
/// umask 000, and one with leftovers from an interrupted run.
fn unusual_hosts_converge(stage: &mut Stage) -> Result<String> {
    let tmp =
        "mount -t tmpfs -o size=4k,noexec drill /tmp; head -c 8192 /dev/zero >/tmp/filler 2>/dev/null || :";
    let mask = "sed -i '1i umask 000' /root/.bashrc; touch /root/.bashrc; umask";
    let leftovers = format!(
        "cd {}; echo torn >.60-hacluster.conf.hacluster; mkdir -p /run/hacluster; echo torn >/run/hacluster/hacluster-old.out; printf 'hacluster-old\\n{{\"torn' >/run/hacluster/running",
        DRIFT_FILE.rsplit_once('/').map_or("/", |(dir, _)| dir)
    );
    stage.lab.sh("node1", tmp)?;
    stage.lab.sh("node2", mask)?;
    stage.lab.sh("node3", &leftovers)?;
    add_drift(stage, &["node1", "node2", "node3"])?;
    write_file_playbook(stage, "new\\n")?;
    let applied = stage.expect(0, &APPLY);
    stage.lab.sh("node1", "umount /tmp")?;
    let masked = stage.lab.sh("node2", "umask; sed -i '/^umask 000$/d' /root/.bashrc")?;
    applied?;
    ensure!(drifted_hosts(stage)?.is_empty(), "not repaired");
    let modes = stage
        .lab
        .on_all(&HOSTS, &format!("stat -c '%a %U %G' {DRIFT_FILE} {DIR} {DIR}/file /var/lib/hacluster"))?;
    ensure!(modes.iter().all(|mode| *mode == modes[3]), "modes differ: {modes:?}");
    ensure!(modes[3].starts_with("644 root root\n755 root root\n644 root root\n"), "modes: {modes:?}");
    ensure!(masked.trim() == "0000", "the mask on node2 was {masked}");
    stage.lab.sh("node3", "! ls /run/hacluster/hacluster-old.out /run/hacluster/running 2>/dev/null")?;
    Ok("/tmp 4 KiB noexec, mask 000, torn leftovers: applied, modes exact, leftovers gone".to_owned())
}

/// Points all hosts at a DNS server that never responds, and checks that `apply` and Patroni still
/// work.
fn cluster_works_without_dns(stage: &mut Stage) -> Result<String> {
    let break_dns = "cp -a /etc/resolv.conf /run/drill-resolv 2>/dev/null || :; rm -f /etc/resolv.conf; printf 'nameserver 192.168.15.250\\noptions timeout:5 attempts:3\\n' >/etc/resolv.conf";
    stage.lab.on_all(&HOSTS, break_dns)?;
    let result = apply_and_restart_standby(stage);
    stage
        .lab
        .on_all(&HOSTS, "rm -f /etc/resolv.conf; mv /run/drill-resolv /etc/resolv.conf 2>/dev/null || :")?;
    result
}

fn apply_and_restart_standby(stage: &mut Stage) -> Result<String> {
    add_drift(stage, &["node1", "node2"])?;
    let applied = stage.expect(0, &APPLY)?;
    ensure!(drifted_hosts(stage)?.is_empty(), "not repaired: {}", applied.describe());
    let cluster = stage.cluster()?;
    let leader = cluster.leader("node1")?;
    let rows = cluster.patronictl("node1")?;
    let is_node_replica = |row: &&serde_json::Value| row["Role"] == "Replica" && row["Member"] != "nas";
    let standby =
        rows.as_array().into_iter().flatten().find(is_node_replica).and_then(|row| row["Member"].as_str());
    let standby = HOSTS.into_iter().find(|host| Some(*host) == standby).ok_or("no other standby")?;
    stage.allow_outage(standby);
    stage.lab.sh(standby, "systemctl restart patroni")?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    ensure!(cluster.leader("node1")? == leader, "the leader changed");
    stage.expect_converged()?;
    stage.limit_downtime(2.0);
    Ok(format!("applied in {:.1} s, {standby} rejoined", applied.took.as_secs_f64()))
}
