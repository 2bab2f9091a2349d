//! The drill that declares every well-known extension and one other, and uses them on each member.

use super::small_cluster::{converge, ensure_mentions, query, roles, write_inventory};
use crate::command::{Result, ensure, wait_for};
use crate::lab::seconds;
use crate::stage::Stage;

const PACKAGES: [&str; 8] = [
    "postgresql-17-pgvector",
    "postgresql-17-postgis-3",
    "postgresql-17-postgis-3-scripts",
    "postgresql-17-cron",
    "postgresql-17-pgaudit",
    "postgresql-17-repack",
    "postgresql-17-partman",
    "postgresql-17-hll",
];
const INVENTORY: &str = r#"parameters = { shared_preload_libraries = "auto_explain" }
extension_packages = { hll = ["postgresql-VERSION-hll"] }

[[postgres.database]]
name       = "shop"
extensions = ["vector", "hll"]
"#;
const MORE_EXTENSIONS: &str = r#""postgis", "pg_cron", "pgaudit", "pg_repack", "pg_partman", "timescaledb", "pg_stat_statements", "hll"]"#;
const NEW_NODE: &str = "[[node]]\nname = \"nas\"\naddress = \"192.168.15.50\"\nroles = [\"-etcd\"]\n\n[vip]";

const CREATE_TABLES: &str = "
create table items (id int primary key, embedding vector(2));
insert into items select n, array[n, n] from generate_series(1, 100) n;
create index on items using hnsw (embedding vector_l2_ops);
create table ticks (at timestamptz not null);
select create_hypertable('ticks', 'at');
select cron.schedule('2 seconds', 'insert into ticks values (now())');";

/// Queries that need the files or libraries of the extensions, each with its result.
const QUERIES: [(&str, &str); 8] = [
    ("set enable_seqscan = off; select id from items order by embedding <-> '[42.1,42.1]' limit 1", "42"),
    ("select st_distance(st_point(0, 0), st_point(3, 4))", "5"),
    ("select hll_cardinality(hll_add_agg(hll_hash_integer(id))) from items", "100"),
    ("select repack.version() like 'pg_repack %'", "t"),
    ("select count(*) > 0 from pg_stat_statements", "t"),
    ("show pgaudit.log", "none"),
    ("show pg_partman_bgw.interval", "3600"),
    ("show auto_explain.log_analyze", "off"),
];

pub(super) fn check_extensions(stage: &mut Stage) -> Result<String> {
    stage.lab.run(seconds(900), &[&["packages"][..], &PACKAGES].concat())?;
    write_inventory(stage, INVENTORY)?;
    converge(stage)?;
    stage.workdir.edit("\"hll\"]", MORE_EXTENSIONS)?;
    ensure_mentions(&stage.expect(0, &["plan"])?, "PostgreSQL restarts for")?;
    converge(stage)?;
    let (primary, replica) = roles(stage)?;
    query(stage, primary, "shop", CREATE_TABLES)?;
    repair_missing_package(stage, replica)?;
    stage.expect(0, &["switchover", replica])?;
    ensure_extensions_work(stage, replica)?;

    stage.workdir.edit("[vip]", NEW_NODE)?;
    converge(stage)?;
    stage.expect(0, &["switchover", "nas"])?;
    ensure_extensions_work(stage, "nas")?;
    ensure_upgrade_check_passes(stage, "nas")?;
    undeclare_extensions_in_use(stage)?;
    ensure_extensions_work(stage, "nas")?;
    Ok("9 extensions work after a switchover and on a new node".to_owned())
}

fn ensure_extensions_work(stage: &Stage, primary: &str) -> Result {
    for (sql, expected) in QUERIES {
        let actual = query(stage, primary, "shop", sql)?;
        ensure!(actual == expected, "`{sql}` on {primary} returns '{actual}' instead of '{expected}'");
    }
    query(stage, primary, "shop", "delete from ticks")?;
    wait_for("pg_cron to write into the hypertable", seconds(60), seconds(2), || {
        ensure!(query(stage, primary, "shop", "select count(*) from ticks")? != "0", "no job has run");
        Ok(())
    })
}

fn repair_missing_package(stage: &mut Stage, replica: &str) -> Result {
    stage.lab.sh(replica, "dpkg --remove postgresql-17-pgvector")?;
    ensure_mentions(&stage.expect(2, &["drift-check"])?, "postgresql-17-pgvector")?;
    converge(stage)?;
    let control = "/usr/share/postgresql/17/extension/hll.control";
    stage.lab.sh(replica, &format!("mv {control} /root/"))?;
    ensure_mentions(&stage.expect(2, &["drift-check"])?, "postgres_extension_files:hll")?;
    stage.lab.sh(replica, &format!("mv /root/hll.control {control}")).map(drop)
}

/// Runs the check of `hacluster upgrade`, which loads every library. The target is the same major
/// version, because the lab has the extensions for no other.
fn ensure_upgrade_check_passes(stage: &Stage, primary: &str) -> Result {
    let functions = include_str!("../../../../src/component/postgres/operations/upgrade/upgrade.sh");
    let script =
        format!("{functions}\nupgrade copy /var/lib/postgresql/next/cold /usr/lib/postgresql/17/bin --check");
    stage.lab.try_sh(primary, seconds(120), &script)?.ok().map(drop)
}

/// Removes extensions from the inventory while the database still has them.
fn undeclare_extensions_in_use(stage: &mut Stage) -> Result {
    stage.workdir.edit("\"vector\", ", "")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.workdir.edit("\"pgaudit\", ", "")?;
    ensure_mentions(&stage.expect(1, &["apply", "--auto-approve"])?, "still has the extension pgaudit")
}
