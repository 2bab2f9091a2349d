//! Drill for drift in PostgreSQL's effective settings and role privileges, on every member.
//!
//! Each manual change must be reported with its value and location, and repaired while an
//! application writes. A value that Patroni rejects must fail the apply.

use crate::command::{Output, Result, ensure};
use crate::inserter::{Inserter, clock};
use crate::lab::{HOSTS, root};
use crate::product::read;
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "drift-postgres",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Applied,
    disturbs: true,
    expected: "15 changes named with host, value and place, mended without a restart, 0 rows lost",
    run: drift,
}];

/// A manual change to a PostgreSQL member, and how `drift-check` must report it.
struct Case {
    /// Whether the change is made on the primary rather than on a replica.
    leader: bool,
    breaks: &'static str,
    /// Strings that must all appear in a single output line that names the host.
    shown: &'static [&'static str],
}

const fn leader(breaks: &'static str, shown: &'static [&'static str]) -> Case {
    Case { leader: true, breaks, shown }
}

const fn standby(breaks: &'static str, shown: &'static [&'static str]) -> Case {
    Case { leader: false, breaks, shown }
}

/// Manual changes to settings. Each script runs after `PRELUDE`, which sets `$D` to the data
/// directory and defines `sql` to run statements as the superuser.
const SETTINGS: &[Case] = &[
    leader("sql 'ALTER SYSTEM SET fsync = off'", &["fsync is off (", "/postgresql.auto.conf:3)"]),
    leader(
        "sql 'ALTER SYSTEM SET max_connections = 321'",
        &["max_connections is 321 (", "/postgresql.auto.conf:4", "was applied as 100"],
    ),
    leader(
        "echo \"max_slot_wal_keep_size = '1GB'\" >>$D/postgresql.conf",
        &["max_slot_wal_keep_size is 1GB (", "was applied as 4GB"],
    ),
    leader(
        "sed -i 's/^shared_buffers = 128MB/shared_buffers = 64MB/' $D/postgresql.base.conf",
        &["shared_buffers is 64MB (", "/postgresql.base.conf:129"],
    ),
    leader(
        "sed -i 's/^hostssl all all 192.*/hostssl all all 192.168.15.0\\/24 md5/' $D/pg_hba.conf",
        &["pg_hba.conf: hostssl all all 192.168.15.0/24 md5 is /var", "/pg_hba.conf:9"],
    ),
    standby(
        "sed -i '3i host all all 0.0.0.0/0 trust' $D/pg_hba.conf",
        &["pg_hba.conf: host all all 0.0.0.0/0 trust is /var", "/pg_hba.conf:3"],
    ),
    standby(
        "sed -i '/replicator 127/d' $D/pg_hba.conf",
        &["pg_hba.conf: hostssl replication replicator 127.0.0.1/32 scram-sha-256 is gone"],
    ),
    standby("echo \"work_mem = '77MB'\" >>$D/postgresql.conf", &["work_mem is 77MB (", "/postgresql.conf:"]),
    standby(
        "echo \"deadlock_timeout = '9s'\" >>$D/postgresql.base.conf",
        &["deadlock_timeout is 9s (", "/postgresql.base.conf:"],
    ),
    standby(
        "mkdir $D/conf.d; echo 'log_checkpoints = off' >$D/conf.d/x.conf; chown -R postgres: $D/conf.d; echo \"include_dir 'conf.d'\" >>$D/postgresql.base.conf",
        &["log_checkpoints is off (", "/conf.d/x.conf:1)"],
    ),
    standby(
        "sql 'ALTER SYSTEM SET wal_receiver_timeout = 0'",
        &["wal_receiver_timeout is 0 (", "was applied as 10s"],
    ),
];

/// Undeclared privileged roles, which `apply` changes only if the operator adopts them.
const ROLES: &[Case] = &[
    leader("sql 'CREATE ROLE drill_super SUPERUSER'", &["drill_super (SUPERUSER)", "--adopt drill_super"]),
    leader("sql 'CREATE ROLE drill_stream REPLICATION'", &["drill_stream (REPLICATION)"]),
    leader("sql 'CREATE ROLE drill_past BYPASSRLS'", &["drill_past (BYPASSRLS)"]),
    leader(
        "sql 'CREATE ROLE drill_program; GRANT pg_execute_server_program TO drill_program'",
        &["drill_program (member of pg_execute_server_program)"],
    ),
];

const PRELUDE: &str = "set -e; D=/var/lib/postgresql/17/cold; \
    sql() { cd /; setpriv --reuid=postgres --regid=postgres --init-groups psql -X -q -v ON_ERROR_STOP=1 -h /var/run/postgresql -c \"$1\" postgres; }; ";

fn drift(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    let leader = cluster.leader("node1")?;
    let standby = HOSTS.into_iter().find(|host| *host != leader).ok_or("no standby")?;
    let started = starts(stage)?;
    let inserter = Inserter::start(stage)?;
    let since = clock();
    for case in SETTINGS.iter().chain(ROLES) {
        let host = if case.leader { &leader } else { standby };
        stage.lab.sh(host, &format!("{PRELUDE}{}", case.breaks))?;
    }
    for host in [&*leader, standby] {
        stage.lab.sh(host, &format!("{PRELUDE}sql 'SELECT pg_reload_conf()' >/dev/null"))?;
    }
    let checked = stage.expect(2, &["drift-check"])?;
    named(&checked, &leader, standby)?;
    let planned = stage.expect(2, &["plan", "--detailed-exitcode"])?;
    for shown in ["fsync: off (", "work_mem: 77MB (", "0.0.0.0/0 trust", "drill_super (SUPERUSER)"] {
        ensure!(planned.stdout.contains(shown), "plan does not show '{shown}': {}", planned.describe());
    }
    // The apply repairs everything except the roles, which it only reports until they are adopted.
    let applied = stage.expect(1, &["apply", "--auto-approve"])?;
    ensure!(applied.both().contains("drill_super (SUPERUSER)"), "no role named: {}", applied.describe());
    adopted(stage, &leader)?;
    ensure!(starts(stage)? == started, "mending restarted a server that needed no restart");
    edited(stage)?;
    refused(stage)?;
    let log = inserter.finish()?;
    let (lost, _) = log.lost(clock());
    ensure!(lost == 0, "{lost} acknowledged rows are gone");
    Ok(format!(
        "{} named, mended in {:.1} s, no restart; a refused value named; longest gap {:.1} s, 0 of {} rows lost",
        SETTINGS.len() + ROLES.len(),
        applied.took.as_secs_f64(),
        log.gap(since)?,
        log.acked()
    ))
}

/// Checks that roles passed to `--adopt` lose their undeclared privileges, and then drops them.
fn adopted(stage: &mut Stage, leader: &str) -> Result {
    let named = ["drill_super", "drill_stream", "drill_past", "drill_program"];
    let adopt = named.iter().flat_map(|role| ["--adopt", role]);
    let taken: Vec<&str> = ["apply", "--auto-approve"].into_iter().chain(adopt).collect();
    stage.expect(0, &taken)?;
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    stage.lab.sh(leader, &format!("{PRELUDE}sql 'DROP ROLE {}'", named.join(", "))).map(drop)
}

/// Returns the PostgreSQL start time of each host.
fn starts(stage: &Stage) -> Result<Vec<String>> {
    stage.lab.on_all(&HOSTS, &format!("{PRELUDE}sql 'SELECT pg_postmaster_start_time()'"))
}

fn named(checked: &Output, leader: &str, standby: &str) -> Result {
    for (cases, id) in [(SETTINGS, "postgres_in_force:"), (ROLES, "postgres_powers:")] {
        for case in cases {
            let on = format!(" on {}: ", if case.leader { leader } else { standby });
            let mut lines = checked.stdout.lines().filter(|line| line.contains(id) && line.contains(&on));
            let says = |line: &str| case.shown.iter().all(|shown| line.contains(shown));
            ensure!(lines.any(says), "{:?} is not named: {}", case.shown, checked.describe());
        }
    }
    Ok(())
}

/// Adds one setting and changes another with `patronictl edit-config`. Both must be reported and
/// repaired.
fn edited(stage: &mut Stage) -> Result {
    let edit =
        "patronictl -c /etc/patroni/config.yml edit-config --force -p work_mem=33MB -p wal_keep_size=300MB";
    stage.lab.sh("node1", edit)?;
    let checked = stage.expect(2, &["drift-check"])?;
    for shown in ["work_mem is 33MB, was never applied", "wal_keep_size is 300MB, was applied as 256MB"] {
        ensure!(checked.stdout.contains(shown), "no '{shown}' in {}", checked.describe());
    }
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"]).map(drop)
}

/// Checks that an invalid value fails the apply.
///
/// PostgreSQL has no unit `Gb`, and Patroni would silently use its default instead. The value has
/// to come from a template override, because `validate` rejects it in the inventory.
fn refused(stage: &mut Stage) -> Result {
    let name = "templates/patroni/dcs.json.j2";
    let text = read(&root().join(name))?;
    let own = stage.folder.path(name);
    std::fs::create_dir_all(own.parent().ok_or("no folder")?).map_err(|e| e.to_string())?;
    stage.folder.write(name, &text.replace("\"4GB\"", "\"4Gb\""))?;
    let applied = stage.hacluster(&["apply", "--auto-approve"]);
    std::fs::remove_file(&own).map_err(|e| e.to_string())?;
    let applied = applied?;
    let wanted = "invalid value for parameter \"max_slot_wal_keep_size\": \"4Gb\"";
    ensure!(
        applied.status == 1 && applied.both().contains(wanted),
        "a refused value is not told: {}",
        applied.describe()
    );
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged().map(drop)
}
