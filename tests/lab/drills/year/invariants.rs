//! The conditions that must hold after every step of the year drill.

use super::installation::SITE;
use super::model::Model;
use super::notifications::{self, Notification};
use crate::command::{Result, ensure, wait_for};
use crate::drills::sentinel::redis_script;
use crate::lab::seconds;
use crate::operator_dir::plan_counts;
use crate::sql::SqlClient;
use crate::stage::Stage;

/// Returns the primary.
pub fn check(stage: &mut Stage, model: &Model) -> Result<String> {
    let primary = wait_for_members(stage, model)?;
    let rows = count_rows(stage)?;
    ensure!(rows == model.rows, "the database has {rows} rows instead of {}", model.rows);
    check_redis(stage, model)?;
    SITE.wait_for_page(stage, "/", model.tag)?;
    SITE.wait_for_page(stage, &SITE.database_page("write"), "row ")?;
    if model.has_repository() {
        check_archiving(stage, &primary)?;
    }
    if model.enabled.contains("data_backup") && model.faults().is_empty() {
        let listed = stage.expect(0, &["data", "list"])?;
        ensure!(listed.stdout.lines().any(|line| line.starts_with("redis ")), "{}", listed.describe());
    }
    check_alerts(stage, model)?;
    check_failover_is_reported(stage, model)?;
    check_status(stage, model)?;
    check_plan_and_drift(stage, model)?;
    check_no_false_resolution(stage, model)?;
    Ok(primary)
}

/// Waits until the members on all running hosts are healthy, and returns the primary.
pub fn wait_for_members(stage: &Stage, model: &Model) -> Result<String> {
    stage.cluster()?.wait_healthy(&model.running_hosts(), seconds(150))
}

/// Returns a client of the pool on the VIP, whose password is never rotated.
pub fn writer(stage: &Stage) -> Result<SqlClient> {
    Ok(stage.sql_as("writer", "writer", "postgres-writer")?.on_port(6432))
}

pub fn count_rows(stage: &Stage) -> Result<u64> {
    let sql = writer(stage)?;
    let create = "create table if not exists drill (id bigint primary key)";
    wait_for("the pool", seconds(45), seconds(1), || sql.run(create))?;
    let count = sql.run("select count(*) from drill")?;
    count.parse().map_err(|_| format!("no number of rows: {count}"))
}

/// Runs `script` on the Redis primary, of which there must be exactly one, and returns its output.
fn on_redis_primary(stage: &Stage, model: &Model, script: &str) -> Result<String> {
    let nodes: Vec<&str> = model.running_hosts().into_iter().filter(|host| *host != "nas").collect();
    let primary = wait_for("one Redis primary", seconds(60), seconds(1), || {
        let role = |node: &&str| Ok(stage.lab.query(node, &redis_script("redis role | xargs"))?.stdout);
        let roles = nodes.iter().map(role).collect::<Result<Vec<_>>>()?;
        let primaries: Vec<_> =
            nodes.iter().zip(&roles).filter(|(_, role)| role.starts_with("master")).collect();
        let replicas = roles.iter().filter(|role| role.contains(" connected ")).count();
        ensure!(primaries.len() == 1 && replicas + 1 == nodes.len(), "{roles:?}");
        Ok(*primaries[0].0)
    })?;
    stage.lab.enter(primary, &redis_script(script))
}

/// Increments the counter in Redis, waits until a replica has it, and returns its value.
pub fn increment_counter(stage: &Stage, model: &Model) -> Result<u64> {
    let output = on_redis_primary(stage, model, "printf 'incr steps\\nwait 2 1000\\n' | redis")?;
    let numbers: Vec<u64> = output.lines().filter_map(|line| line.parse().ok()).collect();
    ensure!(matches!(numbers[..], [_, replicas] if replicas > 0), "Redis returned {output}");
    Ok(numbers[0])
}

fn check_redis(stage: &Stage, model: &Model) -> Result {
    let value = on_redis_primary(stage, model, "redis incrby steps 0")?;
    ensure!(
        value.trim() == model.counter.to_string(),
        "the counter in Redis is {value}, not {}",
        model.counter
    );
    Ok(())
}

/// After an outage of the repository, PostgreSQL retries only once a minute.
fn check_archiving(stage: &Stage, primary: &str) -> Result {
    let switch = "cd /; runuser -u postgres -- psql -XAtc 'select pg_walfile_name(pg_switch_wal())'";
    let segment = stage.lab.sh(primary, switch)?;
    let list = format!("ls /srv/backups/postgres/archive/year/*/*/{}-*", segment.trim());
    wait_for("the newest WAL in the archive", seconds(150), seconds(1), || stage.lab.enter("nas", &list))
        .map(drop)
}

/// Waits until the alerts equal the faults. A false alarm that needs time to start fails a later step.
fn check_alerts(stage: &Stage, model: &Model) -> Result {
    let waited = wait_for("alerts that equal the faults", seconds(300), seconds(1), || {
        let firing = notifications::firing(&notifications::read(stage)?);
        let is_hopeless = !firing.is_subset(&model.justified);
        ensure!(firing == model.faults() || is_hopeless, "{firing:?} instead of {:?}", model.faults());
        Ok(())
    });
    let sent = notifications::read(stage)?;
    let false_alarms: Vec<_> = sent.iter().filter(|sent| !model.justified.contains(&sent.alert)).collect();
    let false_alarms: Vec<_> = false_alarms.iter().map(|sent| (&sent.alert, &sent.summary)).collect();
    ensure!(false_alarms.is_empty(), "notifications without a fault: {false_alarms:?}");
    waited
}

fn notifications_of_last_step(stage: &Stage, model: &Model) -> Result<impl Iterator<Item = Notification>> {
    Ok(notifications::read(stage)?.into_iter().skip(model.last_step.earlier_notifications))
}

fn check_failover_is_reported(stage: &Stage, model: &Model) -> Result {
    let Some(former) = &model.last_step.failed_primary else { return Ok(()) };
    let text = format!("failed over from {former}");
    wait_for("a notification of the failover", seconds(180), seconds(1), || {
        let is_sent = notifications_of_last_step(stage, model)?
            .any(|sent| sent.is_firing && sent.summary.contains(&text));
        ensure!(is_sent, "no message has {text:?}");
        Ok(())
    })
}

/// An alert that is resolved and fires again equals its fault in the end, but has misled the operator.
fn check_no_false_resolution(stage: &Stage, model: &Model) -> Result {
    let lasting = &model.last_step.earlier_faults & &model.faults();
    for sent in notifications_of_last_step(stage, model)? {
        ensure!(
            sent.is_firing || !lasting.contains(&sent.alert),
            "{:?} was resolved while its fault lasted",
            sent.alert
        );
    }
    Ok(())
}

/// Returns the exit status that `status`, `plan --detailed-exitcode` and `drift-check` must have.
fn expected_status(model: &Model) -> i32 {
    match (model.down, model.is_repository_stopped) {
        (Some(_), _) => 4,
        (None, true) => 2,
        (None, false) => 0,
    }
}

fn check_status(stage: &mut Stage, model: &Model) -> Result {
    wait_for("the status", seconds(120), seconds(2), || stage.expect(expected_status(model), &["status"]))
        .map(drop)
}

/// Requires that `why` lists the year's alerts, runs, releases and promotions.
pub fn check_history(stage: &mut Stage, model: &Model) -> Result {
    let why = stage.expect(if model.down.is_some() { 4 } else { 2 }, &["why", "--json"])?;
    for kind in ["alert", "run", "release", "promoted"] {
        ensure!(why.stdout.contains(&format!("\"kind\":\"{kind}\"")), "no {kind}: {}", why.describe());
    }
    Ok(())
}

/// The only change that may be pending is the start of a stopped repository.
fn check_plan_and_drift(stage: &mut Stage, model: &Model) -> Result {
    let plan = stage.expect(expected_status(model), &["plan", "--detailed-exitcode"])?;
    let can_see_repository = model.is_repository_stopped && model.down != Some("nas");
    let changes = plan_counts(&plan.stdout)?.unwrap_or_default();
    ensure!(changes == [0, usize::from(can_see_repository), 0], "{}", plan.describe());
    stage.expect(expected_status(model), &["drift-check"]).map(drop)
}
