//! The upgrade of a cluster that an earlier release built with applications, monitoring and a lock file.

use super::site::{self, Site, apply};
use super::{TWO_SERVERS, deploy_tools, edge, faults, operations, releases};
use crate::bucket::S3Server;
use crate::command::{Result, ensure};
use crate::drills::releases::{RELEASE_0_2_0, RELEASE_0_3_0, with_release};
use crate::inserter::{Inserter, unix_time};
use crate::operator_dir::read;
use crate::private_registry::HOST;
use crate::stage::Stage;

const SITE: Site = Site {
    file: "9009f3a2:inventories/two-servers.toml",
    owner: "inlock",
    host_name: "inlock.example",
    ..TWO_SERVERS
};

/// The files that the upgrade must leave as the earlier release wrote or read them.
const KEPT_FILES: [&str; 2] = ["cluster.toml", "cluster.lock"];

/// The line with which `docs/upgrading.md` postpones Traefik's restart, which closes its connections.
const AVOID_RESTART: &str = "upload_timeout = 60\n";

/// The state that an upgrade must not change.
#[derive(Debug, PartialEq, Eq)]
struct Unchanged {
    files: Vec<String>,
    /// The id of the application's container on each node.
    containers: Vec<String>,
    /// The start time of PostgreSQL on each node.
    postgres_starts: Vec<String>,
    migrations: usize,
    requests: usize,
}

impl Unchanged {
    fn observe(stage: &Stage) -> Result<Self> {
        let on_servers = |command: &str| stage.lab.on_all(&["node1", "node2"], command);
        let start = "cd /; runuser -u postgres -- psql -XAtc 'select pg_postmaster_start_time()'";
        Ok(Self {
            files: KEPT_FILES.iter().map(|name| read(&stage.workdir.path(name))).collect::<Result<_>>()?,
            containers: on_servers(&format!("docker ps -q --filter ancestor={HOST}/web:1.0 | grep ."))?,
            postgres_starts: on_servers(start)?,
            migrations: SITE.count_events(stage, "kind = 'migration'")?,
            requests: SITE.count_events(stage, "kind = 'request'")?,
        })
    }
}

fn install(stage: &mut Stage, example: &Site) -> Result<S3Server> {
    example.prepare_with_edge(stage)?;
    let bucket = operations::prepare(stage)?;
    site::supply_traefik(stage)?;
    deploy_tools::use_coolify_stand_in(stage)?;
    apply(stage)?;
    example.wait_for_page(stage, &example.database_page("write"), "row ")?;
    operations::wait_for_series(stage, "min(up) == 1")?;
    faults::wait_until_healthy(stage)?;
    stage.expect_converged()?;
    Ok(bucket)
}

pub(super) fn from_0_2_0(stage: &mut Stage) -> Result<String> {
    let _bucket = with_release(stage, RELEASE_0_2_0, |stage| install(stage, &SITE))?;
    let (before, secrets) = (Unchanged::observe(stage)?, stage.secrets()?);

    // The new release operates the cluster before its first apply, and mistakes none of its changes for drift.
    stage.expect(0, &["validate"])?;
    stage.expect(0, &["status"])?;
    stage.expect(3, &["drift-check"])?;
    stage.workdir.edit("[edge]\n", &format!("[edge]\n{AVOID_RESTART}"))?;
    let requests = SITE.without_failures(stage, |stage| apply(stage).map(drop))?;
    stage.workdir.edit(AVOID_RESTART, "")?;
    let closed = SITE.under_load(stage, |stage| apply(stage).map(drop))?.failures;
    faults::wait_until_healthy(stage)?;
    let (after, new_secrets) = (Unchanged::observe(stage)?, stage.secrets()?);
    ensure!(after == before, "before the upgrade: {before:?}\nafter it: {after:?}");
    let are_kept = secrets.values.iter().all(|(name, value)| new_secrets.values.get(name) == Some(value));
    ensure!(are_kept && new_secrets.ca_pem == secrets.ca_pem, "the upgrade changed a secret or the CA");
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;

    edge::check_every_node_has_a_certificate(stage, &SITE)?;
    edge::check_metrics(stage, "traefik")?;
    operations::check(stage, SITE.database)?;
    releases::check_job_runs_once(stage, &SITE)?;
    let released = SITE.without_failures(stage, |stage| releases::check_release(stage, &SITE, "web"))?;
    SITE.wait_for_page(stage, "/", "1.1")?;
    stage.expect_converged()?;
    // The VIP can leave each of the two edge nodes.
    ensure!(closed.len() <= 2 * faults::MAX_IN_FLIGHT, "Traefik's restart failed these requests: {closed:?}");
    Ok(format!(
        "0 of {requests} requests failed in the upgrade, {} in Traefik's restart, and 0 of {released} in the next release",
        closed.len()
    ))
}

pub(super) fn from_0_3_0(stage: &mut Stage) -> Result<String> {
    const MARKER: &str = "/data/coolify/marker";
    let example = &Site { file: "c5a994d0:inventories/two-servers.toml", ..TWO_SERVERS };
    let _bucket = with_release(stage, RELEASE_0_3_0, |stage| {
        let bucket = install(stage, example)?;
        operations::check(stage, example.database)?;
        stage.lab.sh("node1", &format!("echo old >{MARKER}"))?;
        stage.expect(0, &["data", "backup"])?;
        Ok(bucket)
    })?;
    let (before, time) = (Unchanged::observe(stage)?, jiff::Timestamp::now().to_string());
    stage.expect(0, &["status"])?;
    stage.expect(3, &["drift-check"])?;
    let (inserter, began) = (Inserter::start(stage)?, unix_time());
    let requests = example.without_failures(stage, |stage| apply(stage).map(drop))?;
    let (rows, after) = (inserter.finish()?, Unchanged::observe(stage)?);
    ensure!(rows.lost(began).0 == 0, "{} acknowledged rows are lost", rows.lost(began).0);
    ensure!(after == before, "before the upgrade: {before:?}\nafter it: {after:?}");
    faults::wait_until_healthy(stage)?;
    stage.expect_converged()?;
    operations::check(stage, example.database)?;

    stage.lab.sh("node1", &format!("echo new >{MARKER}"))?;
    example.wait_for_page(stage, &example.database_page("write"), "row ")?;
    let inventory: toml::Value = toml::from_str(&after.files[0]).map_err(|error| error.to_string())?;
    let name = inventory["cluster"]["name"].as_str().unwrap_or_default();
    stage.expect(0, &["data", "test"])?;
    stage.expect(0, &["data", "restore", "compose-coolify", "--confirm", name])?;
    stage.lab.sh("node1", &format!("grep -x old {MARKER}"))?;
    stage.expect(0, &["restore", &time, "--confirm", name])?;
    faults::wait_until_healthy(stage)?;
    let restored = example.count_events(stage, "kind = 'request'")?;
    ensure!(restored == before.requests, "{restored} rows after the restore, instead of {}", before.requests);
    Ok(format!("{} rows kept, 0 of {requests} requests failed; the old backups restored", rows.acked()))
}
