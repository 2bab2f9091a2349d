//! Drill for drift in PostgreSQL's effective settings and role privileges, on every member.
//!
//! Each manual change must be reported with its value and location, and repaired while an
//! application writes. A value that Patroni rejects must fail the apply.

use crate::command::{Output, Result, ensure};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, repository_root};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "drift-postgres",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "15 changes reported with host, value and location, repaired without a restart, 0 rows lost",
    run: detect_and_repair,
}];

/// A manual change to a PostgreSQL member, and how `drift-check` must report it.
struct PostgresDriftCase {
    /// Whether the change is made on the primary rather than on a replica.
    is_on_primary: bool,
    drift_script: &'static str,
    /// Strings that must all appear in a single output line that names the host.
    expected_output: &'static [&'static str],
}

const fn on_primary(
    drift_script: &'static str,
    expected_output: &'static [&'static str],
) -> PostgresDriftCase {
    PostgresDriftCase { is_on_primary: true, drift_script, expected_output }
}

const fn on_replica(
    drift_script: &'static str,
    expected_output: &'static [&'static str],
) -> PostgresDriftCase {
    PostgresDriftCase { is_on_primary: false, drift_script, expected_output }
}

/// Manual changes to settings. Each script runs after `PRELUDE`, which sets `$D` to the data
/// directory and defines `sql` to run statements as the superuser.
const SETTINGS: &[PostgresDriftCase] = &[
    on_primary("sql 'ALTER SYSTEM SET fsync = off'", &["fsync is off (", "/postgresql.auto.conf:3)"]),
    on_primary(
        "sql 'ALTER SYSTEM SET max_connections = 321'",
        &["max_connections is 321 (", "/postgresql.auto.conf:4", "was applied as 100"],
    ),
    on_primary(
        "echo \"max_slot_wal_keep_size = '1GB'\" >>$D/postgresql.conf",
        &["max_slot_wal_keep_size is 1GB (", "was applied as 4GB"],
    ),
    on_primary(
        "sed -i 's/^shared_buffers = 128MB/shared_buffers = 64MB/' $D/postgresql.base.conf",
        &["shared_buffers is 64MB (", "/postgresql.base.conf:129"],
    ),
    on_primary(
        "sed -i 's/^hostssl all all 192.*/hostssl all all 192.168.15.0\\/24 md5/' $D/pg_hba.conf",
        &["pg_hba.conf: hostssl all all 192.168.15.0/24 md5 is /var", "/pg_hba.conf:9"],
    ),
    on_replica(
        "sed -i '3i host all all 0.0.0.0/0 trust' $D/pg_hba.conf",
        &["pg_hba.conf: host all all 0.0.0.0/0 trust is /var", "/pg_hba.conf:3"],
    ),
    on_replica(
        "sed -i '/replicator 127/d' $D/pg_hba.conf",
        &["pg_hba.conf: hostssl replication replicator 127.0.0.1/32 scram-sha-256 is missing"],
    ),
    on_replica(
        "echo \"work_mem = '77MB'\" >>$D/postgresql.conf",
        &["work_mem is 77MB (", "/postgresql.conf:"],
    ),
    on_replica(
        "echo \"deadlock_timeout = '9s'\" >>$D/postgresql.base.conf",
        &["deadlock_timeout is 9s (", "/postgresql.base.conf:"],
    ),
    on_replica(
        "mkdir $D/conf.d; echo 'log_checkpoints = off' >$D/conf.d/x.conf; chown -R postgres: $D/conf.d; echo \"include_dir 'conf.d'\" >>$D/postgresql.base.conf",
        &["log_checkpoints is off (", "/conf.d/x.conf:1)"],
    ),
    on_replica(
        "sql 'ALTER SYSTEM SET wal_receiver_timeout = 0'",
        &["wal_receiver_timeout is 0 (", "was applied as 10s"],
    ),
];

/// Undeclared privileged roles, which `apply` changes only if the operator adopts them.
const ROLES: &[PostgresDriftCase] = &[
    on_primary(
        "sql 'CREATE ROLE drill_super SUPERUSER'",
        &["drill_super (SUPERUSER)", "--adopt drill_super"],
    ),
    on_primary("sql 'CREATE ROLE drill_stream REPLICATION'", &["drill_stream (REPLICATION)"]),
    on_primary("sql 'CREATE ROLE drill_past BYPASSRLS'", &["drill_past (BYPASSRLS)"]),
    on_primary(
        "sql 'CREATE ROLE drill_program; GRANT pg_execute_server_program TO drill_program'",
        &["drill_program (member of pg_execute_server_program)"],
    ),
];

const PRELUDE: &str = "set -e; D=/var/lib/postgresql/17/cold; \
    sql() { cd /; setpriv --reuid=postgres --regid=postgres --init-groups psql -X -q -v ON_ERROR_STOP=1 -h /var/run/postgresql -c \"$1\" postgres; }; ";

fn detect_and_repair(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    let leader = cluster.leader("node1")?;
    let standby = HOSTS.into_iter().find(|host| *host != leader).ok_or("no standby")?;
    let started = postgres_start_times(stage)?;
    let inserter = Inserter::start(stage)?;
    let since = unix_time();
    for case in SETTINGS.iter().chain(ROLES) {
        let host = if case.is_on_primary { &leader } else { standby };
        stage.lab.sh(host, &format!("{PRELUDE}{}", case.drift_script))?;
    }
    for host in [&*leader, standby] {
        stage.lab.sh(host, &format!("{PRELUDE}sql 'SELECT pg_reload_conf()' >/dev/null"))?;
    }
    let checked = stage.expect(2, &["drift-check"])?;
    ensure_all_drift_reported(&checked, &leader, standby)?;
    let planned = stage.expect(2, &["plan", "--detailed-exitcode"])?;
    for expected in ["fsync: off (", "work_mem: 77MB (", "0.0.0.0/0 trust", "drill_super (SUPERUSER)"] {
        ensure!(planned.stdout.contains(expected), "plan does not show '{expected}': {}", planned.describe());
    }
    // The apply repairs everything except the roles, which it only reports until they are adopted.
    let applied = stage.expect(1, &["apply", "--auto-approve"])?;
    ensure!(applied.combined().contains("drill_super (SUPERUSER)"), "no role named: {}", applied.describe());
    adopt_roles(stage, &leader)?;
    ensure!(postgres_start_times(stage)? == started, "mending restarted a server that needed no restart");
    check_patronictl_edit(stage)?;
    check_invalid_value(stage)?;
    let log = inserter.finish()?;
    let (lost, _) = log.lost(unix_time());
    ensure!(lost == 0, "{lost} acknowledged rows are gone");
    Ok(format!(
        "{} named, repaired in {:.1} s, no restart; a refused value named; longest gap {:.1} s, 0 of {} rows lost",
        SETTINGS.len() + ROLES.len(),
        applied.took.as_secs_f64(),
        log.longest_gap(since)?,
        log.acked()
    ))
}

/// Checks that roles passed to `--adopt` lose their undeclared privileges, and then drops them.
fn adopt_roles(stage: &mut Stage, leader: &str) -> Result {
    let roles = ["drill_super", "drill_stream", "drill_past", "drill_program"];
    let adopt = roles.iter().flat_map(|role| ["--adopt", role]);
    let args: Vec<&str> = ["apply", "--auto-approve"].into_iter().chain(adopt).collect();
    stage.expect(0, &args)?;
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    stage.lab.sh(leader, &format!("{PRELUDE}sql 'DROP ROLE {}'", roles.join(", "))).map(drop)
}

/// Returns the PostgreSQL start time of each host.
fn postgres_start_times(stage: &Stage) -> Result<Vec<String>> {
    stage.lab.on_all(&HOSTS, &format!("{PRELUDE}sql 'SELECT pg_postmaster_start_time()'"))
}

fn ensure_all_drift_reported(output: &Output, leader: &str, standby: &str) -> Result {
    for (cases, id) in [(SETTINGS, "postgres_runtime_config:"), (ROLES, "postgres_role_audit:")] {
        for case in cases {
            let host_label = format!(" on {}: ", if case.is_on_primary { leader } else { standby });
            let mut lines =
                output.stdout.lines().filter(|line| line.contains(id) && line.contains(&host_label));
            let is_match = |line: &str| case.expected_output.iter().all(|shown| line.contains(shown));
            ensure!(lines.any(is_match), "{:?} is not named: {}", case.expected_output, output.describe());
        }
    }
    Ok(())
}

/// Adds one setting and changes another with `patronictl edit-config`. Both must be reported and
/// repaired.
fn check_patronictl_edit(stage: &mut Stage) -> Result {
    let edit =
        "patronictl -c /etc/patroni/config.yml edit-config --force -p work_mem=33MB -p wal_keep_size=300MB";
    stage.lab.sh("node1", edit)?;
    let checked = stage.expect(2, &["drift-check"])?;
    for expected in
        ["work_mem is 33MB, which hacluster did not set", "wal_keep_size is 300MB, but was applied as 256MB"]
    {
        ensure!(checked.stdout.contains(expected), "no '{expected}' in {}", checked.describe());
    }
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"]).map(drop)
}

/// Checks that an invalid value fails the apply.
///
/// PostgreSQL has no unit `Gb`, and Patroni would silently use its default instead. The value has
/// to come from a template override, because `validate` rejects it in the inventory.
fn check_invalid_value(stage: &mut Stage) -> Result {
    let name = "templates/patroni/dcs.json.j2";
    let text = read(&repository_root().join(name))?;
    let override_path = stage.workdir.write_copy(name, &text.replace("\"4GB\"", "\"4Gb\""))?;
    let applied = stage.hacluster(&["apply", "--auto-approve"]);
    std::fs::remove_file(&override_path).map_err(|e| e.to_string())?;
    let applied = applied?;
    let expected = "invalid value for parameter \"max_slot_wal_keep_size\": \"4Gb\"";
    ensure!(
        applied.status == 1 && applied.combined().contains(expected),
        "a refused value is not reported: {}",
        applied.describe()
    );
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged().map(drop)
}
