//! Differences between the source and the cluster that equal rows do not reveal.

use super::client::{SOURCE, expect_texts, import, primary};
use super::shop::{expect_sql, sql};
use crate::command::{Output, Result, ensure, wait_for};
use crate::lab::seconds;
use crate::stage::Stage;

const URL: &str = "postgresql://admin@192.168.15.50/office";
const CHECK: &[&str] = &["replicate", URL, "--check"];
const AS_APPLICATION: &str = "select current_setting('timezone'), '01/02/2026'::date - '2026-01-01',
    to_tsvector('Katzen'); set role app; table total; select audit()";

pub(super) fn names_differences(stage: &mut Stage) -> Result {
    sql(stage, SOURCE, "postgres", include_str!("behavior.sql"))?;
    refuses_objects_that_would_fail_later(stage)?;
    keeps_the_behavior_with_the_hints(stage)?;
    let reset = "alter system reset all; alter role admin reset all; revoke dba, auditor from admin;
        select pg_reload_conf()";
    sql(stage, SOURCE, "postgres", reset)?;
    reports_collation_versions(stage)
}

fn refuses_objects_that_would_fail_later(stage: &Stage) -> Result {
    let obstacles = "select lo_create(4242); set role dba; create schema odd; set search_path = odd;
        create type shape as (corners point[]);
        create table documents (body json); alter table documents replica identity full;
        create table shapes (outline shape);
        create table keyed (id int primary key, body json); alter table keyed replica identity full;
        create table derived (n int, id int generated always as (n + 1) stored primary key);
        create trigger again before update on keyed for each row execute function suppress_redundant_updates_trigger();
        alter table keyed enable always trigger again;
        create function note() returns event_trigger language plpgsql as 'begin end';
        create event trigger note on sql_drop execute function note()";
    sql(stage, SOURCE, "office", obstacles)?;
    expect_texts(
        &import(stage, CHECK, 1, "nothing was changed")?,
        &[
            "REPLICA IDENTITY FULL: odd.documents (body json), odd.shapes (outline odd.shape)\n",
            "a generated column, which is not replicated: odd.derived\n",
            "can alter the copy: again on odd.keyed\n",
            "a superuser in the cluster: event trigger note (dba)\n",
            "cannot read 1 of the large objects",
        ],
    )?;
    sql(stage, SOURCE, "office", "drop schema odd cascade; select lo_unlink(4242)").map(drop)
}

/// Returns the statements that the hints print after `introduction`.
fn hinted_statements(output: &Output, introduction: &str) -> String {
    let printed = output.combined();
    let statements = printed.lines().filter_map(|line| Some(line.split_once(introduction)?.1));
    statements.collect::<Vec<_>>().join(";")
}

fn keeps_the_behavior_with_the_hints(stage: &Stage) -> Result {
    let report = import(stage, CHECK, 0, "can be imported")?;
    expect_texts(
        &report,
        &[
            "dba loses SUPERUSER, so these objects can return other rows or fail: view public.total\n",
            "auditor loses BYPASSRLS CREATEDB NOINHERIT, so these objects can return other rows or fail: function",
            "so the copy lacks them: app on remote\n",
            "TimeZone from 'America/New_York' to",
            "the user's defaults hide them: lock_timeout\n",
            "not set in the cluster: max_prepared_transactions = 2\n",
            "not imported: publication feed\n",
        ],
    )?;
    let expected = sql(stage, SOURCE, "office", AS_APPLICATION)?;
    sql(stage, SOURCE, "postgres", &hinted_statements(&report, "on the source before the import: "))?;
    let skipped = "the setting work_mem of the role postgres was not imported";
    import(stage, &["replicate", URL, "--auto-approve"], 0, skipped)?;

    let later = "alter database office set work_mem = '9MB'; revoke temporary on database office from public";
    sql(stage, SOURCE, "postgres", later)?;
    let review = import(stage, &["cutover", "office", "--check"], 0, "ready for the cutover")?;
    expect_texts(&review, &["differ from the copy: work_mem, TEMPORARY for public;", "dba loses SUPERUSER"])?;
    let primary = primary(stage)?;
    sql(stage, &primary, "postgres", &hinted_statements(&report, "in the cluster after the copy: "))?;
    let cutover = import(stage, &["cutover", "office", "--confirm", "cold"], 0, "app on remote")?;
    let is_repeated =
        ["loses", "server settings change"].iter().any(|text| cutover.combined().contains(text));
    ensure!(!is_repeated, "a repaired difference is still reported: {}", cutover.describe());
    expect_sql(stage, &primary, "office", AS_APPLICATION, &expected)?;
    sql(stage, &primary, "postgres", "drop database office; drop role dba, auditor").map(drop)
}

/// Records old versions, as a database has them after an upgrade of the operating system.
fn reports_collation_versions(stage: &mut Stage) -> Result {
    const DATABASE: &str = "'Old sort'";
    let primary = primary(stage)?;
    let create = "create database \"Old sort\" template template0 locale_provider icu icu_locale 'de'";
    sql(stage, &primary, "postgres", create)?;
    let outdate = "create collation numeric_order (provider = icu, locale = 'en-u-kn', version = '1.1');
        create table words (word text collate numeric_order primary key);
        update pg_database set datcollversion = '2.2' where datname = current_database()";
    sql(stage, &primary, DATABASE, outdate)?;
    let status = wait_for("both members to report the versions", seconds(60), seconds(2), || {
        let status = stage.expect(2, &["status"])?;
        expect_texts(&status, &["on node1, node2 instead of 1.1", "on node1, node2 instead of 2.2"])?;
        Ok(status)
    })?;
    let printed = status.combined();
    let repairs: Vec<&str> = printed.split('`').filter(|part| part.starts_with("ALTER ")).collect();
    sql(stage, &primary, DATABASE, &format!("REINDEX DATABASE; {}", repairs.join(";")))?;
    wait_for("the repair to reach the replica", seconds(60), seconds(2), || stage.expect(0, &["status"]))
        .map(drop)
}
