//! Changes of the source that replication or a snapshot omits. An import must refuse after each of them.

use super::client::{SOURCE, STAGING, command, expect_texts, import, primary};
use super::shop::{expect_sql, sql};
use crate::command::{Output, Result, ensure, wait_for};
use crate::lab::seconds;
use crate::stage::Stage;

const URL: &str = "postgresql://admin@192.168.15.50/queue";
const CUTOVER: &[&str] = &["cutover", "queue", "--confirm", "cold"];
const ABORT: &[&str] = &["abort", "queue", "--auto-approve"];
const SCHEMA: &str = "set role app;
    create table events (id int primary key, tags text[]) partition by range (id);
    create table events_0 partition of events for values from (0) to (10);
    create table outbox (id int primary key, n int);
    insert into outbox values (1, 1)";
const REBUILD: &str =
    "set role app; alter table outbox rename to old; alter index outbox_pkey rename to old_pkey;
    create table outbox (id int primary key, n int); insert into outbox table old; drop table old";
const NEW_PARTITION: &str =
    "set role app; create table events_1 partition of events for values from (10) to (20)";
const UNLOGGED_AND_BACK: &str = "alter publication :name drop table outbox;
    alter table outbox set unlogged; alter table outbox set logged";
const DROP_AND_ADD: &str =
    "alter publication :name drop table outbox; alter publication :name add table outbox";
const FEWER_OPERATIONS: &str = "alter publication :name set (publish = 'update');
    alter publication :name set (publish = 'insert, update, delete, truncate')";

pub(super) fn proves_replication(stage: &Stage) -> Result {
    sql(stage, SOURCE, "postgres", "create database queue owner app")?;
    sql(stage, SOURCE, "queue", SCHEMA)?;
    refuses_a_stale_snapshot(stage)?;
    refuses_earlier_gaps(stage)?;
    refuses_changes_after_the_last_check(stage)?;
    finishes_an_import_of_release_0_2_0(stage)
}

fn replicate(stage: &Stage) -> Result {
    import(stage, &["replicate", URL, "--auto-approve"], 0, "Changes are now replicated").map(drop)
}

/// Runs statements on the source, with the name of the import's publication in the variable `name`.
fn change_source(stage: &Stage, statements: &str) -> Result {
    let statements = format!("select pubname as name from pg_publication \\gset\n{statements}");
    sql(stage, SOURCE, "queue", &statements).map(drop)
}

fn wait_for_blocked_session(stage: &Stage) -> Result {
    let blocked = "select count(*) from pg_stat_activity
        where application_name = 'hacluster import' and wait_event_type = 'Lock'";
    wait_for("the import to wait for a lock", seconds(90), seconds(1), || {
        expect_sql(stage, SOURCE, "postgres", blocked, "1")
    })
}

/// Rewrites the last table after `pg_dump` has finished, while a materialized view delays the restore.
fn refuses_a_stale_snapshot(stage: &Stage) -> Result {
    let slow = "select pg_sleep(case current_database() when 'queue' then 0 else 15 end)::text";
    sql(stage, SOURCE, "queue", &format!("create materialized view slow as {slow}"))?;
    let (primary, running) = (primary(stage)?, command(stage, &["dump", URL, "--auto-approve"]).start()?);
    let sleeping = "from pg_stat_activity where wait_event = 'PgSleep'";
    wait_for("the restore", seconds(90), seconds(1), || {
        expect_sql(stage, &primary, "postgres", &format!("select count(*) {sleeping}"), "1")
    })?;
    sql(
        stage,
        SOURCE,
        "queue",
        "begin; alter table outbox alter n type int using -n; prepare transaction 'late'",
    )?;
    wait_for_blocked_session(stage)?;
    // The comparison has finished with this table, and must not keep it or its index locked.
    let locks =
        "select count(*) from pg_locks where relation in ('events_0'::regclass, 'events_0_pkey'::regclass)";
    expect_sql(stage, SOURCE, "queue", locks, "0")?;
    sql(stage, SOURCE, "queue", "commit prepared 'late'")?;
    expect_texts(
        &running.wait()?,
        &["rewritten during the copy: public.outbox", "the partial copy was removed"],
    )?;
    sql(stage, SOURCE, "queue", "drop materialized view slow").map(drop)
}

/// After each of these changes, the schema and all rows can still equal the copy.
fn refuses_earlier_gaps(stage: &Stage) -> Result {
    for (change, refusal) in [
        (REBUILD, "after the copy: public.outbox"),
        (UNLOGGED_AND_BACK, "after the copy: public.outbox"),
        (NEW_PARTITION, "after the copy: public.events_1"),
        (DROP_AND_ADD, "was altered: public.outbox"),
        (FEWER_OPERATIONS, "was altered: public.events_0, public.events_1, public.outbox"),
    ] {
        replicate(stage)?;
        change_source(stage, change)?;
        import(stage, &["status"], 2, refusal)?;
        import(stage, CUTOVER, 1, refusal)?;
        import(stage, ABORT, 0, "Removed the import")?;
    }
    Ok(())
}

/// Runs a cutover, and changes the source while a lock delays the statement that closes it.
fn cut_over_during(stage: &Stage, change: &str) -> Result<Output> {
    let hold = "begin; alter database queue connection limit 50; prepare transaction 'hold'";
    sql(stage, SOURCE, "postgres", hold)?;
    let running = command(stage, CUTOVER).start()?;
    wait_for_blocked_session(stage)?;
    change_source(stage, change)?;
    sql(stage, SOURCE, "postgres", "rollback prepared 'hold'")?;
    running.wait()
}

fn refuses_changes_after_the_last_check(stage: &Stage) -> Result {
    for (change, name) in [
        (DROP_AND_ADD.replace("; ", "; update outbox set n = n + 1; "), "public.outbox"),
        ("alter table outbox alter n type int using n * 7".to_owned(), "public.outbox"),
        ("create function late() returns int language sql as 'select 1'".to_owned(), "functions"),
    ] {
        replicate(stage)?;
        let output = cut_over_during(stage, &change)?;
        ensure!(output.status == 1, "the cutover accepted `{change}`: {}", output.describe());
        expect_texts(&output, &[&format!("changed during the cutover: {name}"), "accepts clients again"])?;
        import(stage, ABORT, 0, "Removed the import")?;
    }
    Ok(())
}

/// Replaces the import's record with the one that release 0.2.0 stores. Routine maintenance and a default
/// that changes how arrays are parsed must not disturb the cutover.
fn finishes_an_import_of_release_0_2_0(stage: &Stage) -> Result {
    sql(stage, SOURCE, "postgres", "alter database queue set array_nulls = off")?;
    replicate(stage)?;
    let primary = primary(stage)?;
    let id = sql(stage, &primary, "postgres", STAGING)?;
    let dump = "cd /; runuser -u postgres -- pg_dump --schema-only --no-publications queue";
    let digest = r"grep -vE '^(-- Dumped |\\(un)?restrict |$)' | head -c -1 | sha256sum | head -c 64";
    let record = serde_json::json!({
        "id": id, "database": "queue", "source": "192.168.15.50:5432/queue", "excluded_schemas": [],
        "excluded_extensions": [], "created_roles": [], "connection_limit": -1, "comment": null,
        "maintenance_database": "postgres", "phase": "replicating",
        "schema_digest": stage.lab.sh(SOURCE, &format!("{dump} | {digest}"))?.trim(),
    });
    sql(stage, &primary, "postgres", &format!("comment on database {id} is 'hacluster import: {record}'"))?;
    sql(stage, SOURCE, "queue", "vacuum (full, freeze)")?;

    let routine =
        "truncate outbox; insert into outbox values (5, 5); insert into events values (1, array[null]);
        create temporary table scratch (id serial primary key); reindex table outbox;
        vacuum (full, analyze, skip_database_stats) outbox";
    let output = cut_over_during(stage, routine)?.ok()?;
    ensure!(!output.combined().contains("admin (REPLICATION)"), "the import's own user is reported");
    expect_sql(stage, &primary, "queue", "select n, tags[1] is null from outbox, events", "5|t")?;
    expect_sql(stage, &primary, "queue", "show array_nulls", "off")
}
