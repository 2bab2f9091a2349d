//! Drills for `destroy`, for the loss of all etcd data, and for encrypted database dumps.
//!
//! After `destroy` or the loss of etcd, `apply` must bring the cluster back with its PostgreSQL
//! data. A dump must be restorable with the recipient's key.

use super::restored::{COUNT, sql};
use crate::bucket::Bucket;
use crate::command::{Call, Result, ensure, wait_for};
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

const fn drill(name: &'static str, expected: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    Drill { name, cases: &[], tier: Tier::Full, ground: Ground::Applied, disturbs: true, expected, run }
}

pub const DRILLS: &[Drill] = &[
    drill(
        "dumps",
        "each database opens with the key and not without; an empty one gets its rows back",
        dumps,
    ),
    drill(
        "destroyed",
        "no service, file or package of ours is left; the next apply has every row",
        destroyed,
    ),
    drill("etcd-forgot-all", "apply founds another etcd, and PostgreSQL has every row", forgotten),
];

const OFF: &str = "[dumps]\nenabled    = false\nrecipients = []";
const SERVICES: &str = "pgrep -x 'etcd|patroni|postgres|keepalived|redis-server' || true";

const ROWS: &str = "create table if not exists kept as select generate_series(1, 1000) as id";

/// Returns the public age key for dumps, and creates the key pair in the operator's directory if it
/// is missing.
pub(super) fn recipient(stage: &Stage) -> Result<String> {
    let path = stage.folder.path("dumps.key");
    let key = path.to_string_lossy().into_owned();
    if !path.exists() {
        Call::new(seconds(10), ["age-keygen", "-o", &key]).run()?.ok()?;
    }
    let public = Call::new(seconds(10), ["age-keygen", "-y", &key]).run()?.ok()?.stdout;
    Ok(public.trim().to_owned())
}

/// Decrypts a dump on node1 and returns its content in base64.
pub(super) fn opened(stage: &Stage, file: &str) -> Result<String> {
    let raw = stage.lab.sh("node1", &format!("base64 /srv/dumps/{file}"))?;
    stage.folder.write("dump", &raw)?;
    let open = "base64 -d dump | age -d -i dumps.key | base64 >opened";
    Call::new(seconds(20), ["bash", "-o", "pipefail", "-c", open]).dir(&stage.folder.path("")).run()?.ok()?;
    std::fs::read_to_string(stage.folder.path("opened")).map_err(|e| e.to_string())
}

fn dumps(stage: &mut Stage) -> Result<String> {
    let bucket = Bucket::start(stage)?;
    bucket.introduce(stage)?;
    Bucket::declare(stage)?;
    let on =
        format!("[dumps]\nhosts = [\"node1\"]\noffsite = true\nrecipients = [\"{}\"]", recipient(stage)?);
    stage.folder.edit(OFF, &on)?;
    sql(stage, ROWS)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let files = wait_for("the first files", seconds(60), seconds(1), || {
        let files = stage.lab.sh("node1", "systemctl is-active dump-databases.service; ls /srv/dumps")?;
        ensure!(files.starts_with("inactive") && files.contains("timescaledb-metrics"), "{files}");
        Ok(files)
    })?;
    ensure!(files.lines().filter(|name| name.contains(".20")).count() >= 6, "{files}");
    let file = files.lines().find(|name| name.starts_with("postgres-postgres.")).unwrap_or_default();
    let opened = opened(stage, file)?;
    let leader = stage.cluster()?.leader("node1")?;
    let back = format!(
        "cd /tmp && echo '{opened}' | base64 -d | runuser -u postgres -- sh -c 'createdb again && pg_restore -d again'\n\
         runuser -u postgres -- psql -XAt -d again -c '{COUNT}'"
    );
    let rows = stage.lab.sh(&leader, &back)?;
    ensure!(rows.trim() == "1000", "{rows}");
    own_files(stage)?;
    let away = "cd /srv/dumps && rclone --config /etc/dump-databases.conf check --one-way --download --include '*.age' . offsite:cold/cold/dumps/node1";
    stage.lab.sh("node1", away)?;
    let listed = stage.expect(0, &["backup", "list"])?.stdout;
    ensure!(listed.contains("timescaledb-metrics"), "{listed}");
    stage.expect(0, &["backup", "verify"])?;
    stage.lab.sh("node1", &format!("printf spoiled >>/srv/dumps/{file}"))?;
    let spoiled = stage.expect(2, &["backup", "verify"])?.stdout;
    ensure!(spoiled.contains(&format!("{file} is not as it was written")), "{spoiled}");
    stage.expect_converged()?;
    Ok(format!("{} files, here and in a bucket; 1000 rows came back", files.lines().count() - 2))
}

/// Checks that the dump key alone is enough to recover the files that the next `apply` needs:
/// `cluster.toml` and `secrets.toml`.
fn own_files(stage: &Stage) -> Result {
    let file = stage.lab.sh("node1", "ls /srv/dumps | grep '^cluster[.]'")?;
    ensure!(file.lines().count() == 1, "{file}");
    opened(stage, file.trim())?;
    let same = "rm -rf again && mkdir again && base64 -d opened | tar -x -C again && ls again \
        && diff cluster.toml again/cluster.toml && diff secrets.toml again/secrets.toml && rm opened";
    let folder = stage.folder.path("");
    Call::new(seconds(20), ["bash", "-o", "pipefail", "-c", same]).dir(&folder).run()?.ok().map(drop)
}

fn destroyed(stage: &mut Stage) -> Result<String> {
    sql(stage, ROWS)?;
    let refused = stage.expect(1, &["destroy", "--confirm", "warm"])?;
    ensure!(refused.both().contains("nothing was changed"), "{}", refused.describe());
    ensure!(sql(stage, COUNT)? == "1000", "{}", refused.describe());
    let gone = stage.expect(0, &["destroy", "--confirm", "cold"])?;
    for host in HOSTS {
        let left = stage.lab.enter(
            host,
            &format!("{SERVICES}\nls /etc/hacluster /etc/patroni/config.yml 2>/dev/null || true"),
        )?;
        ensure!(left.trim().is_empty(), "{host} still has {left}");
    }
    let again = stage.expect(0, &["destroy", "--confirm", "cold"])?;
    ensure!(again.both().contains("No changes"), "{}", again.describe());
    let back = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
    ensure!(sql(stage, COUNT)? == "1000", "{}", back.describe());
    stage.expect_converged()?;
    let took = |output: &crate::command::Output| output.took.as_secs_f64();
    stage.figure("until it is back with its data", took(&back));
    Ok(format!("gone in {:.0} s, back with its data in {:.0} s", took(&gone), took(&back)))
}

/// Deletes all etcd data and checks that `apply` recreates Patroni's state, so etcd needs no
/// backup.
fn forgotten(stage: &mut Stage) -> Result<String> {
    sql(stage, ROWS)?;
    let forget = "systemctl stop patroni 'etcd-patroni@*' && rm -r /var/lib/etcd-patroni/*/member";
    stage.lab.on_all(&HOSTS, forget)?;
    let back = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
    ensure!(sql(stage, COUNT)? == "1000", "{}", back.describe());
    stage.expect_converged()?;
    stage.figure("until it is back", back.took.as_secs_f64());
    Ok(format!("back in {:.0} s", back.took.as_secs_f64()))
}
