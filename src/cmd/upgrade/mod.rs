//! The `upgrade` command, which converts the data to another PostgreSQL major version, and then runs `apply`.
//!
//! `offline` stops the cluster for `pg_upgrade`. `online` upgrades a copy beside the running version.

mod offline;
mod online;

use clap::{ArgGroup, Args};
use serde::Deserialize;
use serde_json::json;

use super::apply;
use crate::base::printed_command::HACLUSTER;
use crate::cmd::apply::args::ApplyArgs;
use crate::cmd::import::output::print_findings;
use crate::component::dr::operations::guards;
use crate::component::postgres::operations::import::responses::ImportFinding;
use crate::component::postgres::operations::upgrade::session::UpgradeSession;
use crate::connection::checkout;
use crate::connection::connect::HostConnections;
use crate::exec::LockedHosts;
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// Upgrade PostgreSQL to the major version set in cluster.toml.
///
/// Installs the new version alongside the old one and checks that the data is compatible, while the
/// cluster keeps serving. After confirmation, it stops all members, upgrades a copy of the primary's
/// data, and runs `apply` to start the new version. The old data is kept on every node. Run the command
/// again to resume an interrupted upgrade.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("method").args(["online", "link", "discard"])))]
#[expect(clippy::struct_excessive_bools, reason = "each field is a flag")]
pub(crate) struct UpgradeArgs {
    /// Upgrade while the cluster keeps serving, with a pause of seconds.
    ///
    /// The old version keeps receiving all writes. To go back, set the old version and run this command again.
    /// With the running version, it checks that copy, and restarts it if necessary.
    #[arg(long)]
    pub(crate) online: bool,
    /// Take a verified backup, and upgrade with hard links instead of a copy.
    ///
    /// The downtime does not depend on the amount of data, but the primary's old data is not kept.
    #[arg(long)]
    pub(crate) link: bool,
    /// Delete the copy that --online keeps for the version that is not running.
    #[arg(long, conflicts_with = "check")]
    pub(crate) discard: bool,
    /// Install the new version and check compatibility, without downtime.
    #[arg(long)]
    pub(crate) check: bool,
    /// Confirm with the cluster's name instead of a prompt.
    #[arg(long, value_name = "CLUSTER", conflicts_with = "check")]
    pub(crate) confirm: Option<String>,
}

/// The component whose PostgreSQL instance is not managed by Patroni.
const STANDALONE_COMPONENT: &str = "timescaledb";

pub(super) fn run(ui: &Ui, globals: &Globals, args: &UpgradeArgs) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::Required)?;
    crate::workspace::checks::overrides::check(&workspace)?;
    crate::workspace::checks::version_pins::check_locked(&workspace, &workspace.resources)?;
    guards::check_major_upgrade(&workspace.inventory)?;
    if args.online || args.discard {
        online::run(ui, globals, &workspace, args)
    } else {
        offline::run(ui, globals, &workspace, args)
    }
}

/// Updates everything that depends on the version, and starts the members that are stopped.
fn apply_all(ui: &Ui, globals: &Globals, except: Option<&str>) -> Result<Exit, Failure> {
    let mut args = ApplyArgs { auto_approve: true, no_diff: true, ..ApplyArgs::default() };
    args.select.exclude.extend(except.map(str::to_owned));
    apply::run(ui, globals, &args)
}

async fn lock_members(
    ui: &Ui,
    workspace: &Workspace,
    reached: &HostConnections,
) -> Result<LockedHosts, Failure> {
    if let Some(unreachable) =
        workspace.names_with_role("patroni").iter().find(|name| !reached.contains_key(**name))
    {
        let message = format!("cannot upgrade: {unreachable} is unreachable, and all members are required");
        return Err(Failure::new(Reason::Unreachable, message));
    }
    checkout::lock_cluster(ui, workspace, reached, "upgrade").await
}

#[derive(Deserialize)]
struct Findings {
    errors: Vec<ImportFinding>,
    warnings: Vec<ImportFinding>,
}

/// Lists the objects that the switch does not keep, and fails if it would lose any or leave the encrypted volume.
async fn assess(session: &mut UpgradeSession<'_>, is_online: bool) -> Result<(), Failure> {
    let fields = json!({ "is_online": is_online, "has_replicas": session.states.len() > 1 });
    let Findings { errors, warnings } = session.call("assess", fields).await?;
    session.ui.json(&json!({ "type": "upgrade_check", "errors": errors, "warnings": warnings }))?;
    print_findings(session.ui, &warnings, &errors);
    if !errors.is_empty() {
        return Err(Failure::new(
            Reason::Unsafe,
            if is_online { "cannot upgrade online" } else { "cannot upgrade" },
        ));
    }
    session.call_all("check_encryption", &json!({})).await
}

fn no_primary_error() -> Failure {
    Failure::new(Reason::Unsafe, "cannot upgrade: PostgreSQL has no primary")
        .hint(format!("check the members with `{HACLUSTER} status`"))
}

/// Fails unless the data can be upgraded from version `current` to the inventory's.
fn check_versions(cluster: &Cluster, current: u32) -> Result<(), Failure> {
    let wanted = *cluster.inventory.postgres.version;
    if current > wanted {
        let message = format!("cannot downgrade the data from PostgreSQL {current} to {wanted}");
        return Err(Failure::new(Reason::Unsafe, message).hint(format!(
            "set version = {current} in [postgres]; only `{HACLUSTER} upgrade --online` can go back, until its copy is discarded"
        )));
    }
    unpinned_standalone_error(cluster, current).map_or(Ok(()), Err)
}

/// Returns an error if the standalone TimescaleDB instance does not pin its PostgreSQL version. That
/// instance's data is not upgraded, so its version must not change with `postgres.version`.
fn unpinned_standalone_error(cluster: &Cluster, current: u32) -> Option<Failure> {
    let host = cluster.hosts.iter().find(|host| host.has(STANDALONE_COMPONENT))?;
    if cluster.inventory.written(&format!("{STANDALONE_COMPONENT}.version")).is_some() {
        return None;
    }
    let message = format!(
        "{STANDALONE_COMPONENT} on {} has a separate instance, which must stay on PostgreSQL {current}",
        host.name
    );
    Some(
        Failure::new(Reason::Unsafe, message)
            .hint(format!("set version = {current} in [{STANDALONE_COMPONENT}]")),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load_workspace;

    #[test]
    fn timescaledb_keeps_its_version() {
        let dir = tempfile::tempdir().unwrap();
        let refused = |table: &str| {
            let file = dir.path().join("cluster.toml");
            let text = include_str!("../../../inventories/lab.toml").replace("[timescaledb]", table);
            std::fs::write(&file, text).unwrap();
            let failure = unpinned_standalone_error(&load_workspace(file), 15)?;
            Some((failure.message, failure.hints))
        };
        assert!(refused("[timescaledb]\nenabled = false").is_none());
        assert!(refused("[timescaledb]\nversion = 15").is_none());
        let (message, hint) = refused("[timescaledb]").unwrap();
        assert_eq!(message, "timescaledb on node1 has a separate instance, which must stay on PostgreSQL 15");
        assert_eq!(hint, ["set version = 15 in [timescaledb]"]);
    }
}
