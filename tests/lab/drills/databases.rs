//! Drill for the users, databases, extensions and grants that the inventory declares.
//!
//! They must be created, repaired after drift and removed again, and no password may appear in a
//! plan or a server log.

use crate::command::{Output, Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::operator_dir::{plan_counts, read};
use crate::runner::Drill;
use crate::sql::SqlClient;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "declared-databases",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "created, drift reported and repaired, no password leaked",
    run: manage_declared_objects,
}];

/// The inventory sections that the drill adds. They enable statement logging, so that a password in
/// a statement would reach the server log.
const DECLARATIONS: &str = r#"
[postgres.parameters]
log_statement = "all"

[[postgres.user]]
name             = "Shop-App"
connection_limit = 20

[[postgres.user]]
name = "reporter"

[[postgres.database]]
name       = "shop"
owner      = "Shop-App"
extensions = ["pg_trgm"]

[[postgres.grant]]
user       = "reporter"
database   = "shop"
privileges = ["CONNECT"]

[[postgres.grant]]
user       = "reporter"
database   = "shop"
schema     = "public"
on         = "tables"
privileges = ["SELECT"]

[[postgres.hba]]
database = "postgres"
user     = "reporter"
address  = "192.168.15.0/24"
method   = "reject"
"#;

fn manage_declared_objects(stage: &mut Stage) -> Result<String> {
    let original_inventory = read(&stage.workdir.path("cluster.toml"))?;
    stage.workdir.write("cluster.toml", &format!("{original_inventory}{DECLARATIONS}"))?;
    let first = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    check_privileges(stage)?;
    // The grants also cover tables created after the apply, so those tables are not drift.
    stage.expect(0, &["drift-check"])?;
    check_drift_detection(stage)?;
    let repair = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    check_privileges(stage)?;
    check_switchover(stage)?;
    check_password_rotation(stage)?;
    let log_lines = check_logs_for_passwords(stage)?;
    check_removal(stage, &original_inventory)?;
    Ok(format!(
        "created in {:.1} s; 5 drifts named, repaired in {:.1} s; followed a switchover; rotated; 0 in {log_lines} log lines; removed when undeclared",
        first.took.as_secs_f64(),
        repair.took.as_secs_f64()
    ))
}

fn app_client(stage: &Stage) -> Result<SqlClient> {
    stage.sql_as("Shop-App", "shop", "postgres-shop-app")
}

fn reporter_client(stage: &Stage, database: &str) -> Result<SqlClient> {
    stage.sql_as("reporter", database, "postgres-reporter")
}

fn ensure_refused(output: &Output, reason: &str) -> Result {
    let (status, stderr) = (output.status, &output.stderr);
    ensure!(status != 0 && stderr.contains(reason), "not refused with '{reason}': {}", output.describe());
    Ok(())
}

/// Checks through the VIP, over TLS, that each user has the declared privileges and no others.
fn check_privileges(stage: &Stage) -> Result {
    let app = app_client(stage)?;
    app.run("create table if not exists orders (id serial, what text)")?;
    app.run("insert into orders (what) values ('a book')")?;
    let is_similar = app.run("select similarity('book', 'books') > 0.5")?;
    ensure!(is_similar == "t", "pg_trgm returned '{is_similar}'");
    let reader = reporter_client(stage, "shop")?;
    let rows = reader.run("select count(*) > 0 from orders")?;
    ensure!(rows == "t", "the reporter sees '{rows}'");
    ensure_refused(
        &reader.try_run("insert into orders (what) values ('x')")?,
        "permission denied for table orders",
    )?;
    ensure_refused(&reader.try_run("create table mine (n int)")?, "permission denied for schema public")?;
    ensure_refused(
        &reporter_client(stage, "postgres")?.try_run("select 1")?,
        "pg_hba.conf rejects connection",
    )
}

/// The resource id and the message that `drift-check` must report for each manual change.
const EXPECTED_DRIFT: [(&str, &str); 5] = [
    ("postgres_user:Shop-App", "password was changed"),
    ("postgres_database:shop", "owner is postgres, but was applied as Shop-App"),
    ("postgres_extension:shop/pg_trgm", "is missing"),
    ("postgres_grant:reporter on shop", "is missing"),
    ("postgres_grant:reporter on shop/public tables", "privileges"),
];

fn check_drift_detection(stage: &mut Stage) -> Result {
    let leader = stage.cluster()?.leader("node1")?;
    let manual_changes = r#"runuser -u postgres -- psql -X -q -v ON_ERROR_STOP=1 -d shop <<'SQL'
ALTER ROLE "Shop-App" PASSWORD 'drill-was-here';
DROP EXTENSION pg_trgm;
REVOKE CONNECT ON DATABASE shop FROM reporter;
REVOKE SELECT ON orders FROM reporter;
ALTER DATABASE shop OWNER TO postgres;
SQL"#;
    stage.lab.sh(&leader, manual_changes)?;
    ensure_all_drift_reported(&stage.expect(2, &["drift-check"])?)?;
    // Without the secrets file, the comparison uses the last applied state.
    let secrets = read(&stage.workdir.path("secrets.toml"))?;
    std::fs::remove_file(stage.workdir.path("secrets.toml")).map_err(|e| e.to_string())?;
    let without_secrets = stage.hacluster(&["drift-check"]);
    stage.workdir.write("secrets.toml", &secrets)?;
    let without_secrets = without_secrets?;
    ensure!(without_secrets.status == 2, "without secrets: {}", without_secrets.describe());
    ensure_all_drift_reported(&without_secrets)?;
    let planned = plan_counts(&stage.expect(2, &["plan", "--detailed-exitcode"])?.stdout)?;
    let changes: usize = planned.into_iter().flatten().sum();
    ensure!(changes == EXPECTED_DRIFT.len(), "{changes} changes planned instead of {}", EXPECTED_DRIFT.len());
    Ok(())
}

fn ensure_all_drift_reported(output: &Output) -> Result {
    for (id, message) in EXPECTED_DRIFT {
        let line = output.stdout.lines().find(|line| line.contains(&format!("{id} ")) || line.ends_with(id));
        let Some(line) = line else { return Err(format!("{id} is not named: {}", output.describe())) };
        ensure!(
            output.stdout.contains(message),
            "'{message}' is not reported for {line}: {}",
            output.describe()
        );
    }
    Ok(())
}

/// Checks that a switchover causes neither planned changes nor drift.
fn check_switchover(stage: &mut Stage) -> Result {
    let cluster = stage.cluster()?;
    let leader = cluster.leader("node1")?;
    let next = if leader == "node2" { "node3" } else { "node2" };
    let command = format!(
        "patronictl -c /etc/patroni/config.yml switchover --leader {leader} --candidate {next} --force"
    );
    stage.lab.sh("node1", &command)?;
    wait_for("the new leader", seconds(40), seconds(1), || match cluster.leader("node1")? {
        now if now == next => Ok(()),
        now => Err(now),
    })?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    Ok(())
}

/// Checks that editing a password in `secrets.toml` plans one change, and that the plan shows
/// neither the old nor the new password.
fn check_password_rotation(stage: &mut Stage) -> Result {
    let old_client = app_client(stage)?;
    let path = stage.workdir.path("secrets.toml");
    let old_password = stage.secrets()?.value("postgres-shop-app")?.to_owned();
    let new_password = format!("rotated 'by' \"hand\" \\ {}", &old_password[..12]);
    let text = read(&path)?.replace(&format!("\"{old_password}\""), &format!("'''{new_password}'''"));
    stage.workdir.write("secrets.toml", &text)?;
    let planned = stage.expect(2, &["plan", "--detailed-exitcode"])?;
    ensure!(plan_counts(&planned.stdout)? == Some([0, 1, 0]), "not one change: {}", planned.describe());
    ensure!(planned.stdout.contains("password"), "the plan does not name the change: {}", planned.describe());
    ensure!(
        ![&*old_password, &*new_password].iter().any(|secret| planned.combined().contains(secret)),
        "the plan shows a password"
    );
    old_client.run("select 1")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    ensure_refused(&old_client.try_run("select 1")?, "password authentication failed")?;
    app_client(stage)?.run("select 1")?;
    stage.expect_converged().map(drop)
}

/// Removes all declarations, with a different primary from the one that created the objects.
///
/// Objects without data must be dropped by the next apply, and the rest only with
/// `--allow-destroy`.
fn check_removal(stage: &mut Stage, original_inventory: &str) -> Result {
    stage.workdir.write("cluster.toml", original_inventory)?;
    let planned = stage.expect(2, &["plan", "--detailed-exitcode"])?;
    for expected in [
        "- postgres_grant:reporter on shop, once",
        "- postgres_grant:reporter on shop/public tables, once",
        "- postgres_user:reporter, once",
        "PostgreSQL keeps postgres_database:shop (no longer declared): it holds data",
        "PostgreSQL keeps postgres_user:Shop-App (no longer declared): it owns database shop, ",
    ] {
        ensure!(planned.stdout.contains(expected), "no '{expected}' in {}", planned.describe());
    }
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    let leader = stage.cluster()?.leader("node1")?;
    let list_objects = "runuser -u postgres -- psql -XAtc \"SELECT string_agg(name, ' ' ORDER BY name) FROM (
        SELECT rolname::text AS name FROM pg_roles WHERE rolname IN ('Shop-App', 'reporter')
        UNION ALL SELECT datname::text FROM pg_database WHERE datname = 'shop') x\"";
    let found = stage.lab.sh(&leader, list_objects)?;
    ensure!(found.trim() == "Shop-App shop", "without leave to destroy there is '{found}'");
    stage.expect(0, &["apply", "--auto-approve", "--allow-destroy"])?;
    let found = stage.lab.sh(&leader, list_objects)?;
    ensure!(found.trim().is_empty(), "with leave to destroy there is still '{found}'");
    stage.expect_converged().map(drop)
}

/// Checks that the server logs contain statements but no passwords or SCRAM verifiers. Returns the
/// number of lines searched.
fn check_logs_for_passwords(stage: &Stage) -> Result<usize> {
    let mut lines = 0;
    let mut statements = 0;
    let secrets = stage.secrets()?;
    let passwords = ["postgres-shop-app", "postgres-reporter"].map(|name| secrets.value(name));
    for host in HOSTS {
        let log = stage.lab.sh(
            host,
            "journalctl --no-pager -q -o cat -u patroni; cat /var/log/postgresql/* 2>/dev/null || :",
        )?;
        lines += log.lines().count();
        statements += log.matches("statement: insert into orders").count();
        ensure!(!log.contains("SCRAM-SHA-256$"), "a verifier in the log of {host}");
        for secret in &passwords {
            ensure!(!log.contains(secret.clone()?), "a password in the log of {host}");
        }
    }
    ensure!(statements > 0, "the servers logged no statement, so this proves nothing");
    Ok(lines)
}
