//! Drills for `destroy`, for the loss of all etcd data, and for encrypted database dumps.
//!
//! After `destroy` or the loss of etcd, `apply` must bring the cluster back with its PostgreSQL
//! data. A dump must be restorable with the recipient's key.

use super::restored::{COUNT_ROWS, query_primary};
use crate::bucket::S3Server;
use crate::command::{Result, TimedCommand, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const fn drill(name: &'static str, expected: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    Drill {
        name,
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: true,
        expected,
        run,
    }
}

pub const DRILLS: &[Drill] = &[
    drill(
        "dumps",
        "each database opens with the key and not without; an empty one gets its rows back",
        check_dumps,
    ),
    drill(
        "destroy-keeps-data",
        "no managed service, file or package remains; the next apply keeps every row",
        destroy_and_reapply,
    ),
    drill(
        "etcd-data-lost",
        "apply creates a new etcd cluster, and PostgreSQL keeps every row",
        recover_from_etcd_loss,
    ),
];

const DUMPS_DISABLED: &str = "[dumps]\nenabled    = false\nrecipients = []";
const LIST_SERVICE_PROCESSES: &str = "pgrep -x 'etcd|patroni|postgres|keepalived|redis-server' || true";

const CREATE_ROWS: &str = "create table if not exists kept as select generate_series(1, 1000) as id";

/// Returns the public age key for dumps, and creates the key pair in the operator's directory if it
/// is missing.
pub(super) fn dump_recipient(stage: &Stage) -> Result<String> {
    let path = stage.workdir.path("dumps.key");
    let key = path.to_string_lossy().into_owned();
    if !path.exists() {
        TimedCommand::new(seconds(10), ["age-keygen", "-o", &key]).run()?.ok()?;
    }
    let public = TimedCommand::new(seconds(10), ["age-keygen", "-y", &key]).run()?.ok()?.stdout;
    Ok(public.trim().to_owned())
}

/// Decrypts a dump on node1 and returns its content in base64.
pub(super) fn decrypt_dump(stage: &Stage, file: &str) -> Result<String> {
    let encrypted = stage.lab.sh("node1", &format!("base64 /srv/dumps/{file}"))?;
    stage.workdir.write("dump", &encrypted)?;
    let script = "base64 -d dump | age -d -i dumps.key | base64 >opened";
    TimedCommand::new(seconds(20), ["bash", "-o", "pipefail", "-c", script])
        .dir(&stage.workdir.path(""))
        .run()?
        .ok()?;
    std::fs::read_to_string(stage.workdir.path("opened")).map_err(|e| e.to_string())
}

fn check_dumps(stage: &mut Stage) -> Result<String> {
    let _bucket = S3Server::start(stage)?;
    S3Server::install_ca(stage)?;
    S3Server::add_to_inventory(stage)?;
    let dumps_enabled = format!(
        "[dumps]\nhosts = [\"node1\"]\noffsite = true\nrecipients = [\"{}\"]",
        dump_recipient(stage)?
    );
    stage.workdir.edit(DUMPS_DISABLED, &dumps_enabled)?;
    query_primary(stage, CREATE_ROWS)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let files = wait_for("the first files", seconds(60), seconds(1), || {
        let files = stage.lab.sh("node1", "systemctl is-active dump-databases.service; ls /srv/dumps")?;
        ensure!(files.starts_with("inactive") && files.contains("timescaledb-metrics"), "{files}");
        Ok(files)
    })?;
    ensure!(files.lines().filter(|name| name.contains(".20")).count() >= 6, "{files}");
    let file = files.lines().find(|name| name.starts_with("postgres-postgres.")).unwrap_or_default();
    let dump = decrypt_dump(stage, file)?;
    let leader = stage.cluster()?.leader("node1")?;
    let restore_script = format!(
        "cd /tmp && echo '{dump}' | base64 -d | runuser -u postgres -- sh -c 'createdb again && pg_restore -d again'\n\
         runuser -u postgres -- psql -XAt -d again -c '{COUNT_ROWS}'"
    );
    let rows = stage.lab.sh(&leader, &restore_script)?;
    ensure!(rows.trim() == "1000", "{rows}");
    check_operator_files_dump(stage)?;
    let check_offsite_copy = "cd /srv/dumps && rclone --config /etc/dump-databases.conf check --one-way --download --include '*.age' . offsite:cold/cold/dumps/node1";
    stage.lab.sh("node1", check_offsite_copy)?;
    let listed = stage.expect(0, &["backup", "list"])?.stdout;
    ensure!(listed.contains("timescaledb-metrics"), "{listed}");
    stage.expect(0, &["backup", "verify"])?;
    stage.lab.sh("node1", &format!("printf spoiled >>/srv/dumps/{file}"))?;
    let verify_output = stage.expect(2, &["backup", "verify"])?.stdout;
    ensure!(verify_output.contains(&format!("{file} is corrupt")), "{verify_output}");
    stage.expect_converged()?;
    Ok(format!("{} files, here and in a bucket; 1000 rows came back", files.lines().count() - 2))
}

/// Checks that the dump key alone is enough to recover the files that the next `apply` needs:
/// `cluster.toml` and `secrets.toml`.
fn check_operator_files_dump(stage: &Stage) -> Result {
    let file = stage.lab.sh("node1", "ls /srv/dumps | grep '^cluster[.]'")?;
    ensure!(file.lines().count() == 1, "{file}");
    decrypt_dump(stage, file.trim())?;
    let compare_script = "rm -rf again && mkdir again && base64 -d opened | tar -x -C again && ls again \
        && diff cluster.toml again/cluster.toml && diff secrets.toml again/secrets.toml && rm opened";
    let dir = stage.workdir.path("");
    TimedCommand::new(seconds(20), ["bash", "-o", "pipefail", "-c", compare_script])
        .dir(&dir)
        .run()?
        .ok()
        .map(drop)
}

fn destroy_and_reapply(stage: &mut Stage) -> Result<String> {
    query_primary(stage, CREATE_ROWS)?;
    let refused = stage.expect(1, &["destroy", "--confirm", "warm"])?;
    ensure!(refused.combined().contains("nothing was changed"), "{}", refused.describe());
    ensure!(query_primary(stage, COUNT_ROWS)? == "1000", "{}", refused.describe());
    let destroy = stage.expect(0, &["destroy", "--confirm", "cold"])?;
    for host in HOSTS {
        let leftovers = stage.lab.enter(
            host,
            &format!(
                "{LIST_SERVICE_PROCESSES}\nls /etc/hacluster /etc/patroni/config.yml 2>/dev/null || true"
            ),
        )?;
        ensure!(leftovers.trim().is_empty(), "{host} still has {leftovers}");
    }
    let again = stage.expect(0, &["destroy", "--confirm", "cold"])?;
    ensure!(again.combined().contains("No changes"), "{}", again.describe());
    let reapplied = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
    ensure!(query_primary(stage, COUNT_ROWS)? == "1000", "{}", reapplied.describe());
    stage.expect_converged()?;
    let took = |output: &crate::command::Output| output.took.as_secs_f64();
    stage.record_measurement("time to rebuild", took(&reapplied));
    Ok(format!("gone in {:.0} s, back with its data in {:.0} s", took(&destroy), took(&reapplied)))
}

/// Deletes all etcd data and checks that `apply` recreates Patroni's state, so etcd needs no
/// backup.
fn recover_from_etcd_loss(stage: &mut Stage) -> Result<String> {
    query_primary(stage, CREATE_ROWS)?;
    let wipe_etcd = "systemctl stop patroni 'etcd-patroni@*' && rm -r /var/lib/etcd-patroni/*/member";
    stage.lab.on_all(&HOSTS, wipe_etcd)?;
    let reapplied = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
    ensure!(query_primary(stage, COUNT_ROWS)? == "1000", "{}", reapplied.describe());
    stage.expect_converged()?;
    stage.record_measurement("recovery time", reapplied.took.as_secs_f64());
    Ok(format!("back in {:.0} s", reapplied.took.as_secs_f64()))
}
