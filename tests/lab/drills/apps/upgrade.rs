//! The upgrade of a cluster that the last release built with an application, monitoring and data backups.
//!
//! With `HACLUSTER_LAB_RECORD_RELEASE=1`, the drill only saves that release's stored files in `tests/compat`.

use super::site::{self, Site, apply};
use super::{TWO_SERVERS, deploy_tools, edge, faults, operations, releases};
use crate::bucket::S3Server;
use crate::command::{Result, ensure};
use crate::drills::releases::{record, with_release};
use crate::inserter::{Inserter, unix_time};
use crate::lab::seconds;
use crate::operator_dir::read;
use crate::releases::LAST_RELEASE;
use crate::stage::Stage;

const SITE: Site = Site { release: Some(LAST_RELEASE), ..TWO_SERVERS };
const SERVERS: [&str; 2] = ["node1", "node2"];
const CLUSTER: &str = "shop";
/// A file in a store of the data backups.
const MARKER: &str = "/data/coolify/marker";

/// A script that records whether PostgreSQL on the host is in recovery each time the host gets the VIP.
const WATCH_VIP: &str = r"cat >/run/watch-vip <<'END'
ip -o monitor address | while read -r event; do
    case $event in
    Deleted*) ;;
    *' 192.168.15.200/'*) runuser -u postgres -- psql -XAtc 'select pg_is_in_recovery()' >>/run/vip-events 2>&1 ;;
    esac
done
END
: >/run/vip-events
systemd-run --quiet --unit=watch-vip --property=RuntimeMaxSec=1800 sh /run/watch-vip";

/// The state that an upgrade must not change.
#[derive(Debug, PartialEq, Eq)]
struct Unchanged {
    files: [String; 2],
    migrations: usize,
    requests: usize,
}

impl Unchanged {
    fn observe(stage: &Stage) -> Result<Self> {
        Ok(Self {
            files: [read(&stage.workdir.path("cluster.toml"))?, read(&stage.workdir.path("cluster.lock"))?],
            migrations: SITE.count_events(stage, "kind = 'migration'")?,
            requests: SITE.count_events(stage, "kind = 'request'")?,
        })
    }
}

/// Builds the cluster and its backups, and then follows the changelog's step for the last release.
fn install(stage: &mut Stage) -> Result<S3Server> {
    SITE.prepare_with_edge(stage)?;
    let bucket = operations::prepare(stage)?;
    site::supply_traefik(stage)?;
    deploy_tools::use_coolify_stand_in(stage)?;
    apply(stage)?;
    SITE.wait_for_page(stage, &SITE.database_page("write"), "row ")?;
    operations::check(stage, SITE.database)?;
    faults::wait_until_healthy(stage)?;
    stage.lab.sh("node1", &format!("echo old >{MARKER}"))?;
    stage.expect(0, &["data", "backup"])?;
    stage.expect(0, &["fmt", "--upgrade"])?;
    apply(stage)?;
    stage.expect(0, &["plan", "--out", "old.plan"])?;
    Ok(bucket)
}

/// Checks that this release operates the cluster before its first apply, and mistakes none of its changes for drift.
fn check_before_apply(stage: &mut Stage) -> Result {
    stage.expect(0, &["validate"])?;
    stage.expect(0, &["status"])?;
    stage.expect(3, &["drift-check"])?;
    let history = stage.expect(0, &["history"])?;
    ensure!(history.stdout.contains(" apply"), "the earlier runs are missing: {}", history.describe());
    let refusal = stage.expect(1, &["apply", "old.plan"])?;
    ensure!(refusal.stderr.contains("0.4.0"), "the refusal lacks the release: {}", refusal.describe());
    let plan = stage.expect(0, &["plan"])?.stdout;
    ensure!(plan.contains("The diffs of built-in scripts are hidden"), "the plan shows the scripts:\n{plan}");
    Ok(())
}

fn upgrade_under_load(stage: &mut Stage) -> Result<String> {
    stage.lab.on_all(&SERVERS, WATCH_VIP)?;
    let (inserter, began) = (Inserter::start(stage)?, unix_time());
    let requests = SITE.without_failures(stage, |stage| apply(stage).map(drop))?;
    inserter.wait_acks(unix_time(), 10, seconds(30))?;
    let rows = inserter.finish()?;
    ensure!(rows.lost(began).0 == 0, "{} acknowledged rows are lost", rows.lost(began).0);
    let events = stage.lab.on_all(&SERVERS, "systemctl stop watch-vip && cat /run/vip-events")?.concat();
    ensure!(events.lines().all(|line| line == "f"), "the VIP was on a replica: {events}");
    let standbys = stage.sql()?.run("show synchronous_standby_names")?;
    ensure!(standbys.starts_with("ANY 1 "), "commits wait for {standbys:?}");
    let (kept, gap) = (rows.acked(), rows.longest_gap(began)?);
    Ok(format!("{kept} rows kept, longest gap {gap:.1} s, 0 of {requests} requests failed"))
}

fn restore_old_backups(stage: &mut Stage, time: &str, requests: usize) -> Result {
    stage.lab.sh("node1", &format!("echo new >{MARKER}"))?;
    SITE.wait_for_page(stage, &SITE.database_page("write"), "row ")?;
    stage.expect(0, &["data", "test"])?;
    stage.expect(0, &["data", "restore", "compose-coolify", "--confirm", CLUSTER])?;
    stage.lab.sh("node1", &format!("grep -x old {MARKER}"))?;
    stage.expect(0, &["restore", time, "--confirm", CLUSTER])?;
    faults::wait_until_healthy(stage)?;
    let restored = SITE.count_events(stage, "kind = 'request'")?;
    ensure!(restored == requests, "{restored} rows after the restore, instead of {requests}");
    Ok(())
}

fn fail_over(stage: &mut Stage) -> Result {
    let primary = stage.cluster()?.leader("node1")?;
    stage.lab.control(&["kill", &primary])?;
    SITE.wait_for_page(stage, &SITE.database_page("write"), "row ")?;
    stage.lab.control(&["boot", &primary])?;
    faults::wait_until_healthy(stage)
}

pub(super) fn from_last_release(stage: &mut Stage) -> Result<String> {
    if std::env::var_os("HACLUSTER_LAB_RECORD_RELEASE").is_some() {
        with_release(stage, LAST_RELEASE, |stage| record(stage, LAST_RELEASE))?;
        return Ok("the stored files are recorded".to_owned());
    }
    let _bucket = with_release(stage, LAST_RELEASE, install)?;
    let (before, secrets) = (Unchanged::observe(stage)?, stage.secrets()?);
    let time = jiff::Timestamp::now().to_string();
    check_before_apply(stage)?;
    let summary = upgrade_under_load(stage)?;
    faults::wait_until_healthy(stage)?;
    let (after, new_secrets) = (Unchanged::observe(stage)?, stage.secrets()?);
    ensure!(after == before, "before the upgrade: {before:?}\nafter it: {after:?}");
    let are_kept = secrets.values.iter().all(|(name, value)| new_secrets.values.get(name) == Some(value));
    ensure!(are_kept && new_secrets.ca_pem == secrets.ca_pem, "the upgrade changed a secret or the CA");
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    edge::check_metrics(stage, "traefik")?;
    operations::check(stage, SITE.database)?;
    restore_old_backups(stage, &time, before.requests)?;
    SITE.without_failures(stage, |stage| releases::check_release(stage, &SITE, "web"))?;
    fail_over(stage)?;
    Ok(format!("{summary}; the old backups restored"))
}
