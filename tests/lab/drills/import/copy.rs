//! Drills for `hacluster import`, from a source whose administrator is not a superuser.

use super::client::{SOURCE, STAGING, command, import, primary};
use super::shop::{Writer, expect_sql, install_server, sql};
use super::{behavior, coverage};
use crate::command::{Result, ensure, signal, wait_for};
use crate::lab::seconds;
use crate::stage::Stage;

const URL: &str = "postgresql://admin@192.168.15.50/shop";
const SOURCE_THEN_CLUSTER: &str = "192.168.15.50 192.168.15.200";
const REPLICATE: &[&str] = &["replicate", URL, "--auto-approve"];
const CUTOVER: &[&str] = &["cutover", "shop", "--confirm", "cold"];
const ABORT: &[&str] = &["abort", "shop", "--auto-approve"];
const REOPEN: &str = "ALTER DATABASE \"shop\" ALLOW_CONNECTIONS true";
const SOURCE_TRACES: &str =
    "select slot_name from pg_replication_slots union select pubname from pg_publication";
const MAX_PAUSE_SECONDS: f64 = 10.0;

pub fn install_with_source(stage: &mut Stage) -> Result {
    let cache = stage.lab.cache.to_string_lossy();
    stage
        .workdir
        .write("cluster.toml", &include_str!("cluster.toml").replace("~/.cache/hacluster-lab", &cache))?;
    install_server(stage, SOURCE)?;
    stage.expect(0, &["secrets", "init"])?;
    stage.hacluster_with_stdin(&["secrets", "set", "postgres-app"], "app-password")?.ok()?;
    stage.expect(0, &["apply", "--auto-approve"]).map(drop)
}

fn expect_no_traces(stage: &Stage, primary: &str) -> Result {
    expect_sql(stage, SOURCE, "shop", SOURCE_TRACES, "")?;
    expect_sql(
        stage,
        primary,
        "postgres",
        &format!("{STAGING} union select subname from pg_subscription"),
        "",
    )
}

pub(super) fn survives_faults(stage: &mut Stage) -> Result<String> {
    refuses_unsuitable_source(stage)?;
    cleans_up_after_interruptions(stage)?;
    dumps_and_restores(stage)?;
    coverage::proves_replication(stage)?;
    behavior::names_differences(stage)?;
    let writer = Writer::start(stage, SOURCE, SOURCE_THEN_CLUSTER)?;
    refuses_unsafe_cutovers(stage)?;
    let (before, _) = writer.finish(stage)?;

    import(stage, REPLICATE, 0, "Changes are now replicated")?;
    let old = primary(stage)?;
    let new = if old == "node1" { "node2" } else { "node1" };
    let leaks = stage.lab.sh(&old, "{ journalctl; cat /var/log/postgresql/*; } | grep -c 's a: ' || :")?;
    ensure!(leaks.trim() == "0", "the source's password is in a log");
    stage.lab.control(&["kill", &old])?;
    let writer = Writer::start(stage, SOURCE, SOURCE_THEN_CLUSTER)?;
    // The source frees the slot of the lost primary after wal_sender_timeout.
    wait_for("replication to resume", seconds(180), seconds(5), || {
        import(stage, &["status"], 0, "replicating")
    })?;
    import(stage, CUTOVER, 0, REOPEN)?;
    let (after, pause) = writer.finish(stage)?;
    import(stage, CUTOVER, 1, "no unfinished import")?;
    sql(stage, SOURCE, "postgres", REOPEN)?;
    expect_no_traces(stage, new)?;
    stage.lab.control(&["boot", &old])?;
    remove_imports(stage)?;
    Ok(format!("{} orders, none lost; with a node down, writes paused for {pause:.1} s", before + after))
}

/// Leaves the cluster with only the empty database of its inventory, and the source with only `shop`.
fn remove_imports(stage: &mut Stage) -> Result {
    let primary = stage.cluster()?.wait_healthy(&["node1", "node2"], seconds(120))?;
    let drop_all = "select format('drop database %I with (force)', datname) from pg_database
        where not datistemplate and datname <> 'postgres'";
    sql(stage, &primary, "postgres", &format!("{drop_all} \\gexec\ndrop role \"Read \"\"Only\"\"\""))?;
    sql(
        stage,
        SOURCE,
        "postgres",
        &format!("{drop_all} and datname <> 'shop' \\gexec\ndrop role dba, auditor"),
    )?;
    stage.expect(0, &["apply", "--auto-approve"]).map(drop)
}

fn refuses_unsuitable_source(stage: &Stage) -> Result {
    let obstacles =
        "create table private (id int primary key); set role app; select lo_from_bytea(4242, 'large');
        create table keyless (id int primary key deferrable);
        alter table keyless enable row level security, force row level security";
    sql(stage, SOURCE, "shop", obstacles)?;
    let report = import(stage, &[REPLICATE, &["--json"]].concat(), 1, "import_check")?.stdout;
    for check in ["privileges", "ownership", "replica_identity", "row_security", "large_objects", "unlogged"]
    {
        ensure!(report.contains(&format!("\"check\":\"{check}\"")), "{check} is not reported: {report}");
    }
    sql(stage, SOURCE, "shop", "drop table private, keyless; select lo_unlink(4242)")?;
    import(stage, &["replicate", URL, "--check"], 0, "can be imported")?;
    import(stage, &["replicate", URL], 1, "--auto-approve")?;
    import(stage, &["dump", &URL.replace("admin", "app"), "--check"], 1, "password authentication failed")?;
    expect_no_traces(stage, &primary(stage)?)
}

/// Stops the command while a materialized view keeps the restore busy.
fn cleans_up_after_interruptions(stage: &Stage) -> Result {
    let slow = "select pg_sleep(case current_database() when 'shop' then 0 else 120 end)::text";
    sql(stage, SOURCE, "shop", &format!("create materialized view slow as {slow}"))?;
    let primary = primary(stage)?;
    for name in ["INT", "KILL"] {
        let running = command(stage, REPLICATE).start()?;
        let sleeping = "select count(*) from pg_stat_activity where wait_event = 'PgSleep'";
        wait_for("the restore", seconds(90), seconds(1), || {
            expect_sql(stage, &primary, "postgres", sleeping, "1")
        })?;
        expect_sql(stage, SOURCE, "shop", "select temporary from pg_replication_slots", "t")?;
        signal(name, stage.workdir.find_pid("import")?)?;
        let ended = running.wait();
        ensure!(name == "KILL" || ended?.status == 5, "Ctrl-C did not exit with 5");
        wait_for("the cleanup", seconds(60), seconds(1), || {
            expect_sql(
                stage,
                &primary,
                "postgres",
                "select count(*) from pg_roles where rolname ~ 'Only'",
                "0",
            )?;
            expect_no_traces(stage, &primary)
        })?;
    }
    sql(stage, SOURCE, "shop", "drop materialized view slow").map(drop)
}

fn dumps_and_restores(stage: &Stage) -> Result {
    let digest = |host: &str, database: &str| {
        let dump = format!("runuser -u postgres -- pg_dump -f /tmp/dump {database}");
        stage.lab.sh(host, &format!("cd /; {dump} && grep -v 'restrict ' /tmp/dump | md5sum"))
    };
    sql(stage, SOURCE, "shop", "set role app; select lo_from_bytea(4242, 'large')")?;
    // The refresh of the copy's materialized view must not add a row.
    let audit = "create function audit() returns event_trigger language plpgsql as 'begin insert into public.cache values (2); end';
        create event trigger audit on ddl_command_end execute function audit()";
    sql(stage, SOURCE, "shop", audit)?;
    let (original, primary) = (digest(SOURCE, "shop")?, primary(stage)?);
    let dump = ["dump", URL, "--into", "Shop \"2\"", "--auto-approve"];
    import(stage, &dump, 0, "large objects")?;
    import(stage, &dump, 1, "is not empty")?;
    let copy = "'Shop \"2\"'";
    ensure!(digest(&primary, copy)? == original, "the copy differs from the source");
    ensure!(digest(SOURCE, "shop")? == original, "the source has changed");
    let properties = "select current_setting('search_path'), array(select unnest(datacl)::text order by 1),
        datconnlimit, shobj_description(oid, 'pg_database')
        from pg_database where datname = current_database()";
    expect_sql(stage, &primary, copy, properties, &sql(stage, SOURCE, "shop", properties)?)?;
    sql(stage, SOURCE, "shop", "drop function audit cascade; select lo_unlink(4242)").map(drop)
}

fn refuses_unsafe_cutovers(stage: &mut Stage) -> Result {
    import(stage, REPLICATE, 0, "Changes are now replicated")?;
    import(stage, REPLICATE, 1, "is unfinished")?;
    stage.expect(0, &["switchover", if primary(stage)? == "node1" { "node2" } else { "node1" }])?;
    import(stage, &["cutover", "shop", "--check"], 0, "ready for the cutover")?;

    sql(stage, SOURCE, "shop", "begin; prepare transaction 'pending'")?;
    import(stage, CUTOVER, 1, "the source accepts clients again")?;
    sql(stage, SOURCE, "shop", "rollback prepared 'pending'; create index late on stock (sold)")?;
    import(stage, CUTOVER, 1, "schema has changed")?;
    sql(stage, SOURCE, "shop", "drop index late")?;

    let primary = primary(stage)?;
    let staging = sql(stage, &primary, "postgres", STAGING)?;
    sql(stage, &primary, &staging, "update orders set created = now() where id = 1")?;
    import(stage, CUTOVER, 1, "public.orders (different checksum)")?;
    sql(stage, &primary, &staging, "alter table orders add check (false) not valid")?;
    import(
        stage,
        &["status"],
        2,
        "the subscription is not running: new row for relation \"orders\" violates",
    )?;

    sql(stage, SOURCE, "shop", "alter role admin nologin")?;
    import(stage, ABORT, 1, "--force")?;
    sql(stage, SOURCE, "shop", "alter role admin login")?;
    import(stage, ABORT, 0, "Removed the import")?;
    expect_no_traces(stage, &primary)
}

pub(super) fn imports_under_load(stage: &mut Stage) -> Result<String> {
    let fill =
        "insert into stock select n, 0, repeat(md5(n::text), 15) from generate_series(20001, 2000000) n;
        select pg_database_size('shop') > 2 ^ 30";
    expect_sql(stage, SOURCE, "shop", fill, "t")?;
    let writer = Writer::start(stage, SOURCE, SOURCE_THEN_CLUSTER)?;
    let copy = import(stage, REPLICATE, 0, "checksums match")?.took.as_secs();
    import(stage, &["status"], 0, "replicating")?;
    let cutover = import(stage, CUTOVER, 0, "checksums match")?.took.as_secs();
    let (orders, pause) = writer.finish(stage)?;
    ensure!(pause <= MAX_PAUSE_SECONDS, "writes paused for {pause:.1} s");

    // This comparison is independent of the import's own. Each order has sold one item.
    let primary = primary(stage)?;
    sql(stage, SOURCE, "postgres", REOPEN)?;
    let last = sql(stage, SOURCE, "shop", "select max(id) from orders")?;
    let checksums = format!(
        "select sum(hashtext(id || description)), sum(sold) - (select count(*) from orders) from stock;
         select md5(string_agg(id || ' ' || extract(epoch from created), ',' order by id)) from orders where id <= {last}"
    );
    expect_sql(stage, &primary, "shop", &checksums, &sql(stage, SOURCE, "shop", &checksums)?)?;
    expect_sql(stage, &primary, "shop", &format!("select max(id) > {last} from orders"), "t")?;
    expect_no_traces(stage, &primary)?;
    stage.expect_converged()?;
    Ok(format!("copy {copy} s, cutover {cutover} s; {orders} orders, none lost, longest pause {pause:.1} s"))
}
