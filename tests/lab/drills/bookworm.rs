//! Tests the database tier on Debian 12, with that release's older packages. This is the only drill
//! that uses Debian 12 hosts, so it checks everything in one run.

use super::power::cut_power;
use super::scanners::{DEBIAN_12, passes_ssh_audit};
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::operator_dir::plan_counts;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "debian-12",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Bookworm,
    modifies_hosts: true,
    expected: "refused, applied, 0 changes, <= 30 s",
    run: database_works_on_debian_12,
}];

fn database_works_on_debian_12(stage: &mut Stage) -> Result<String> {
    check_default_inventory_rejected(stage)?;
    stage.workdir.edit("version = 17", "version = 15")?;
    stage.workdir.edit("[timescaledb]\nhosts = [\"node1\"]\n", "")?;
    let planned = stage.expect(0, &["plan"])?.stdout;
    let remark =
        "Patroni 3.0 (node1, node2, node3, nas) does not support failover_priority, which was added in 3.2";
    ensure!(planned.contains(remark), "the plan does not contain '{remark}':\n{planned}");
    let applied = stage.apply()?;
    let versions = check_versions(stage)?;
    let sql = stage.sql()?;
    let streaming = sql.run("select count(*) from pg_stat_replication where state = 'streaming'")?;
    ensure!(streaming == "3", "{streaming} replicas stream");
    let second = stage.expect(0, &["apply", "--auto-approve"])?;
    let changes = plan_counts(&second.stdout)?;
    ensure!(changes.is_none_or(|c| c == [0; 3]), "the second apply had a plan of {changes:?}");
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    for host in HOSTS {
        ensure!(passes_ssh_audit(&stage.lab, host, DEBIAN_12)?, "{host} does not pass '{DEBIAN_12}'");
    }
    // Scan for leaked secrets before any file is replaced, because the old content of a replaced
    // file is kept, readable only by root.
    let found = stage.scanner.finish(&stage.lab, &stage.workdir)?;
    ensure!(found.is_empty(), "secrets were seen: {}", found.join(", "));
    // New settings must pass the old Patroni's configuration check while the cluster is running.
    stage.workdir.edit("preset  = \"fast\"", "preset  = \"fast\"\nmaximum_lag_on_failover = 16777216")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
    let failover = cut_power(stage, &[&leader])?;
    ensure!(failover.gap <= 30.0, "writes stopped for {:.1} s, more than 30 s", failover.gap);
    stage.expect_converged()?;
    Ok(format!(
        "{versions}; ssh-audit passes; applied in {:.1} s; {leader} killed: gap {:.1} s, {} lost, {} is the leader",
        applied.took.as_secs_f64(),
        failover.gap,
        failover.lost,
        failover.leader
    ))
}

/// Checks that the default inventory, which needs a PostgreSQL version that Debian 12 lacks, is
/// rejected before anything is created or changed.
fn check_default_inventory_rejected(stage: &mut Stage) -> Result {
    for args in [&["plan"][..], &["apply", "--auto-approve"]] {
        let output = stage.expect(1, args)?.combined();
        for part in ["HAC-E056", "Debian 12 (node1, node2, node3, nas)", "version = 15", "pgdg"] {
            ensure!(output.contains(part), "no '{part}' in\n{output}");
        }
    }
    let has_secrets_file = stage.workdir.path("secrets.toml").exists();
    ensure!(!has_secrets_file, "secrets.toml was made for a file that was refused");
    let leftovers = stage.lab.on_all(&HOSTS, "ls -A /var/lib/hacluster /etc/hacluster 2>/dev/null || :")?;
    ensure!(leftovers.iter().all(String::is_empty), "something was left on hosts: {leftovers:?}");
    Ok(())
}

/// Checks that all hosts have Debian 12's package versions, and returns a summary of them.
fn check_versions(stage: &Stage) -> Result<String> {
    let query = "dpkg-query -W -f '${Package} ${Version}\n' postgresql-15 patroni etcd-server keepalived";
    let outputs = stage.lab.on_all(&HOSTS, query)?;
    ensure!(outputs.iter().all(|host| *host == outputs[0]), "versions differ: {outputs:?}");
    for expected in ["postgresql-15 15.", "patroni 3.0.", "etcd-server 3.4.", "keepalived 1:2.2."] {
        ensure!(outputs[0].contains(expected), "no {expected} in {}", outputs[0]);
    }
    Ok("PostgreSQL 15, Patroni 3.0, etcd 3.4, keepalived 2.2".to_owned())
}
