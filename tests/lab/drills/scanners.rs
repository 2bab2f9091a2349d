//! Drill that compares hosts before and after hardening with ssh-audit, `systemd-analyze security`
//! and Lynis.

use std::path::PathBuf;
use std::thread;

use crate::command::{Result, TimedCommand, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, Lab, address, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "scanners",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    // The drill leaves a fifth host running.
    modifies_hosts: true,
    expected: "ssh-audit passes; etcd <= 5.0, our other units <= 7.0; lynis not less",
    run: run_scanners,
}];

const SSH_AUDIT: &str = "ssh-audit==3.9.0";
pub const DEBIAN_12: &str = "Hardened Debian 12 (version 3)";
const DEBIAN_13: &str = "Hardened Debian 13 (version 1)";
/// A freshly installed host that serves as the baseline.
const BASELINE_HOST: &str = "node4";

fn run_scanners(stage: &mut Stage) -> Result<String> {
    stage.lab.run(seconds(300), &["up", BASELINE_HOST])?;
    let baseline_passes = passes_ssh_audit(&stage.lab, BASELINE_HOST, DEBIAN_13)?;
    ensure!(!baseline_passes, "a bare host passes '{DEBIAN_13}' already: the test proves nothing");
    for host in HOSTS {
        ensure!(passes_ssh_audit(&stage.lab, host, DEBIAN_13)?, "{host} does not pass '{DEBIAN_13}'");
    }
    let units = check_unit_exposure(stage)?;
    let lynis = check_lynis_index(stage)?;
    Ok(format!("ssh-audit: fails before, 4 hosts pass after; {units}; {lynis}"))
}

/// Returns whether the sshd of `host` passes an ssh-audit policy.
///
/// The first call installs ssh-audit into the lab's cache with `pip`.
pub fn passes_ssh_audit(lab: &Lab, host: &str, policy: &str) -> Result<bool> {
    let venv: PathBuf = lab.cache.join("ssh-audit");
    let program = venv.join("bin/ssh-audit").to_string_lossy().into_owned();
    if !venv.join("bin/ssh-audit").exists() {
        TimedCommand::new(seconds(120), ["python3", "-m", "venv", &venv.to_string_lossy()]).run()?.ok()?;
        let pip = venv.join("bin/pip").to_string_lossy().into_owned();
        TimedCommand::new(seconds(120), [&pip, "install", "--quiet", SSH_AUDIT]).run()?.ok()?;
    }
    let output = lab.in_network(seconds(60), &[&program, "-P", policy, address(host)]).run()?;
    // Exit status 3 means that the policy is violated. Any other nonzero status is an error.
    ensure!([0, 3].contains(&output.status), "{}", output.describe());
    Ok(output.status == 0)
}

/// For each service: Debian's packaged unit, hacluster's unit, and the highest acceptable exposure
/// score from `systemd-analyze security`.
const UNITS: [(&str, &str, f64); 13] = [
    ("etcd", "etcd-patroni@.service", 5.0),
    ("etcd", "etcd-leader.service", 5.0),
    ("patroni", "patroni.service", 7.0),
    ("patroni", "patroni-wake-replica.service", 7.0),
    ("patroni", "hacluster-checker.service", 5.0),
    ("patroni", "hacluster-commit-check.service", 5.0),
    ("dnsmasq", "dnsmasq.service", 7.0),
    ("keepalived", "keepalived.service", 7.0),
    ("chrony", "chrony.service", 7.0),
    ("nftables", "hacluster-firewall.service", 7.0),
    ("nftables", "hacluster-hosts.service", 5.0),
    ("nftables", "hacluster-hosts-save.service", 5.0),
    ("postgresql@", "timescaledb.service", 7.0),
];

/// A script that lists the units for which hacluster manages a unit file or a drop-in.
const LIST_MANAGED_UNITS: &str =
    "cd /etc/systemd/system; grep -l '^# Managed by hacluster' *.service */*.conf | sed 's,\\.d/.*,,'";

/// Compares the exposure score of each managed unit with its limit and with Debian's packaged unit.
///
/// The commands bypass SSH, because sshd temporarily refuses a client that has scanned it.
fn check_unit_exposure(stage: &Stage) -> Result<String> {
    let score = |unit: &str, options: &str| -> Result<f64> {
        let output =
            stage.lab.enter("node1", &format!("systemd-analyze security --no-pager {options} {unit}"))?;
        let number = output.trim().lines().last().and_then(|line| line.rsplit_once(": "));
        let number = number.and_then(|(_, rest)| rest.split_whitespace().next()?.parse().ok());
        number.ok_or_else(|| format!("no number in the output: {output}"))
    };
    let found = stage.lab.enter("node1", LIST_MANAGED_UNITS)?;
    let mut found: Vec<&str> = found.lines().collect();
    found.sort_unstable();
    found.dedup();
    // This unit belongs to the user's own firewall. Its drop-in only restores hacluster's rules after a flush.
    found.retain(|unit| *unit != "nftables.service");
    let mut known = UNITS.map(|(_, managed, _)| managed);
    known.sort_unstable();
    ensure!(found == known, "units of ours are {found:?}, limits are known of {known:?}");
    let mut summaries = Vec::new();
    for (packaged, managed, limit) in UNITS {
        // Copy the unit under another name, so that hacluster's drop-ins do not apply to it.
        let copy = "/run/shipped.service";
        stage.lab.enter("node1", &format!("cp /usr/lib/systemd/system/{packaged}.service {copy}"))?;
        let before = score(copy, "--offline=true")?;
        let after = score(&managed.replace("@.", "@node1."), "")?;
        ensure!(after <= limit, "{managed} is at {after}, the limit is {limit}");
        ensure!(after <= before, "{managed} is at {after}, Debian's own at {before}");
        summaries.push(format!("{} {before} to {after}", managed.trim_end_matches(".service")));
    }
    Ok(summaries.join(", "))
}

/// Checks that the Lynis hardening index of node1 is at least that of the baseline host. Lynis is
/// installed from the image's package repository.
fn check_lynis_index(stage: &Stage) -> Result<String> {
    let audit = "export DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin
        { apt-get -qq update && apt-get -qq install -y --no-install-recommends lynis; } >&2 || exit 1
        lynis audit system --quick --no-colors --no-log </dev/null 2>/dev/null |
        sed -n 's/.*Hardening index : \\([0-9]*\\).*/\\1/p'";
    let index = |host: &str| -> Result<u32> {
        let output =
            stage.lab.command(seconds(180), &["enter", host, "sh", "-s"]).stdin(audit).run()?.ok()?;
        output.stdout.trim().parse().map_err(|_| format!("no index of {host}: {}", output.describe()))
    };
    let [bare, node] = thread::scope(|scope| {
        let jobs = [BASELINE_HOST, "node1"].map(|host| scope.spawn(move || index(host)));
        jobs.map(|job| job.join().unwrap_or_else(|_| Err("a thread ended badly".to_owned())))
    });
    let (bare, node) = (bare?, node?);
    ensure!(node >= bare, "lynis gives node1 {node}, and a bare host {bare}");
    Ok(format!("lynis: bare host {bare}, node1 {node}"))
}
