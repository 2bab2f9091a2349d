//! Drill for TimescaleDB, which runs in its own PostgreSQL instance.
//!
//! Its users, settings, version and backups must be managed without affecting the main cluster.

use std::thread::sleep;

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::sql::SqlClient;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "timescaledb",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "privileges are correct; an old extension and ALTER SYSTEM are reported and repaired; the package is updated",
    run: check_timescaledb,
}];

const HOST: &str = "node1";
const CREATE_HYPERTABLE: &str = "create table heat (time timestamptz not null, degrees float); \
                     select create_hypertable('heat', 'time'); \
                     insert into heat select now() - i * interval '1 hour', i from generate_series(1, 1000) i";
const COUNT_ROWS: &str = "select count(*) from heat";
const PACKAGE: &str = "postgresql-17-timescaledb";

/// Inventory sections that declare users, a database, a grant and an HBA rule for TimescaleDB, in
/// the same way as for the main cluster.
const DECLARATIONS: &str = r#"[[postgres.user]]
name      = "grafana"
instance  = "timescaledb"
member_of = ["pg_read_all_data"]

[[postgres.user]]
name = "reports"
instance = "timescaledb"

[[postgres.user]]
name = "steam"
instance = "timescaledb"

[[postgres.database]]
name  = "steam"
owner = "steam"
instance = "timescaledb"

[[postgres.grant]]
user       = "reports"
database   = "metrics"
instance   = "timescaledb"
schema     = "public"
on         = "tables"
privileges = ["SELECT"]

[[postgres.hba]]
database = "steam"
user     = "reports"
instance = "timescaledb"
address  = "0.0.0.0/0"
method   = "reject"

[timescaledb]"#;

/// A script that repackages TimescaleDB as a newer version and prints that version. Like a real
/// release, the package includes an update script from the previous version.
const PUBLISH_NEWER_PACKAGE: &str = r#"set -e
dpkg-deb -R "$(ls /srv/repo/postgresql-17-timescaledb_*.deb | head -n 1)" /tmp/newer
cd /tmp/newer
sed -i 's/^Version: .*/&+hac1/' DEBIAN/control
lib=usr/lib/postgresql/17/lib own=usr/share/postgresql/17/extension
old=$(sed -n "s/^default_version = '\(.*\)'/\1/p" $own/timescaledb.control)
new=${old%.*}.$((${old##*.} + 1))
sed "s/$old/$new/g" $lib/timescaledb-$old.so >$lib/timescaledb-$new.so
sed "s/$old/$new/g" $own/timescaledb--$old.sql >$own/timescaledb--$new.sql
sed -i "s/$old/$new/" $own/timescaledb.control
cat >$own/timescaledb--$old--$new.sql <<END
update pg_catalog.pg_proc set probin = replace(probin, '$old', '$new') where probin like '%timescaledb-$old';
update _timescaledb_catalog.metadata set value = '$new' where key = 'timescaledb_version';
END
deb=/srv/repo/timescaledb_hac1.deb
dpkg-deb -Znone -b /tmp/newer $deb >/dev/null
printf '\n%s\nFilename: ./%s\nSize: %s\nSHA256: %s\n' "$(cat DEBIAN/control)" "${deb##*/}" \
    "$(stat -c %s $deb)" "$(sha256sum $deb | cut -d' ' -f1)" >>/srv/repo/Packages
echo $new"#;

/// Returns a client that connects over TLS as the owner of the `metrics` database.
fn owner_client(stage: &Stage) -> Result<SqlClient> {
    Ok(stage.sql_as("metrics", "metrics", "timescaledb-password")?.at(HOST, 5433))
}

/// Runs SQL as the superuser, who can connect only through the Unix socket.
fn query_as_superuser(stage: &Stage, database: &str, text: &str) -> Result<String> {
    let psql = "runuser -u postgres -- env PGOPTIONS='-c timescaledb.disable_load=on' psql -p 5433";
    let script = format!("cd / && {psql} -v ON_ERROR_STOP=1 -qAtX -d {database} <<'SQL'\n{text}\nSQL");
    stage.lab.sh(HOST, &script)
}

/// Returns the main cluster's members and timelines. A restarting member would be missing, and a
/// failover would change the timeline.
fn main_cluster_timelines(stage: &Stage) -> Result<Vec<(String, Option<u64>)>> {
    let members = stage.cluster()?.members(HOST)?;
    Ok(members.into_iter().map(|member| (member.name, member.timeline)).collect())
}

fn check_timescaledb(stage: &mut Stage) -> Result<String> {
    stage.workdir.edit("[timescaledb]", DECLARATIONS)?;
    stage.workdir.edit("[postgres_exporter]\nenabled = false", "[postgres_exporter]")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    let before = main_cluster_timelines(stage)?;

    owner_client(stage)?.run(CREATE_HYPERTABLE)?;
    check_privileges_and_metrics(stage)?;
    check_drift_repair(stage)?;
    let new = update_extension(stage)?;
    let row_count = owner_client(stage)?.run(COUNT_ROWS)?;
    ensure!(row_count == "1000", "after its updates the extension shows {row_count} rows");
    let after = main_cluster_timelines(stage)?;
    ensure!(before == after, "the cluster beside it went from {before:?} to {after:?}");
    Ok(format!("repaired, and updated to {new}; the cluster beside it untouched"))
}

/// Checks the declared privileges and that the exporter serves metrics.
fn check_privileges_and_metrics(stage: &Stage) -> Result {
    for reader in ["grafana", "reports"] {
        let client = stage.sql_as(reader, "metrics", &format!("timescaledb-{reader}"))?.at(HOST, 5433);
        let row_count = client.run(COUNT_ROWS)?;
        ensure!(row_count == "1000", "{reader} sees {row_count} rows");
        let written = client.try_run("delete from heat")?;
        ensure!(written.stderr.contains("permission denied"), "{reader} may write: {}", written.describe());
    }
    let steam = stage.sql_as("steam", "steam", "timescaledb-steam")?.at(HOST, 5433);
    steam.run("create table steam (time timestamptz not null); select create_hypertable('steam', 'time')")?;
    let rejected =
        stage.sql_as("reports", "steam", "timescaledb-reports")?.at(HOST, 5433).try_run("select 1")?;
    ensure!(rejected.stderr.contains("pg_hba.conf rejects"), "reports came in: {}", rejected.describe());
    let metrics = stage.lab.sh("node2", "curl -qsf --noproxy '*' http://node1:9188/metrics")?;
    ensure!(metrics.contains("pg_database_size_bytes{datname=\"steam\"}"), "{metrics}");
    Ok(())
}

/// Checks that two kinds of drift are reported and repaired: an outdated extension, as after a
/// manual package update, and an undeclared setting.
fn check_drift_repair(stage: &mut Stage) -> Result {
    let downgrade = "update pg_extension set extversion = '2.19.2' where extname = 'timescaledb'; \
                 update _timescaledb_catalog.metadata set value = '2.19.2' where key = 'timescaledb_version';";
    query_as_superuser(stage, "metrics", downgrade)?;
    query_as_superuser(stage, "postgres", "alter system set work_mem = '5MB'")?;
    let drifted = stage.expect(2, &["drift-check"])?;
    for expected in ["timescaledb/postgresql.auto.conf", "postgres_extension:metrics/timescaledb"] {
        ensure!(drifted.stdout.contains(expected), "{expected} is not named: {}", drifted.describe());
    }
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged().map(drop)
}

/// Updates the package, checks that every database has the new extension version, and returns that
/// version.
fn update_extension(stage: &mut Stage) -> Result<String> {
    let new = stage.lab.sh(HOST, PUBLISH_NEWER_PACKAGE)?.trim().to_owned();
    let old = stage.lab.sh(HOST, &format!("dpkg-query -W -f='${{Version}}' {PACKAGE}"))?;
    let (header, pin) = ("[packages.versions]", format!("{PACKAGE} = \"{old}+hac1\""));
    stage.workdir.edit(header, &format!("{header}\n{pin}"))?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    for database in ["metrics", "steam"] {
        let installed = query_as_superuser(
            stage,
            database,
            "select extversion from pg_extension where extname = 'timescaledb'",
        )?;
        ensure!(installed.trim() == new, "{database} has {installed}, not {new}");
    }
    Ok(new)
}

/// Drops a table, restores it, and returns the duration of the restore in seconds. Backups must
/// already be enabled.
pub fn restore_dropped_hypertable(stage: &mut Stage) -> Result<f64> {
    wait_for("a first backup of TimescaleDB", seconds(180), seconds(2), || {
        let script = "runuser -u postgres -- pgbackrest --stanza=cold-timescaledb info --output=json";
        let backups = stage.lab.sh("nas", script)?;
        ensure!(backups.contains("\"label\""), "{backups}");
        Ok(())
    })?;
    owner_client(stage)?.run(CREATE_HYPERTABLE)?;
    let target_time = stage.lab.sh(HOST, "sleep 1; date -u '+%F %T.%6N+00'")?;
    sleep(seconds(1));
    owner_client(stage)?.run("drop table heat")?;
    let copy = ["restore", target_time.trim(), "--component", "timescaledb", "--clone", "--port", "5500"];
    stage.expect(0, &copy)?;
    let row_count = stage.lab.sh(
        HOST,
        &format!("cd / && runuser -u postgres -- psql -p 5500 -qAtX -d metrics -c '{COUNT_ROWS}'"),
    )?;
    ensure!(row_count.trim() == "1000", "{row_count} rows are beside the data");
    stage.lab.sh(HOST, "systemctl stop postgres-beside")?;
    let restore = stage
        .expect(0, &["restore", target_time.trim(), "--component", "timescaledb", "--confirm", "cold"])?;
    let row_count = owner_client(stage)?.run(COUNT_ROWS)?;
    ensure!(row_count == "1000", "{row_count} rows are back: {}", restore.describe());
    stage.expect_converged()?;
    Ok(restore.took.as_secs_f64())
}
