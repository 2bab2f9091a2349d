//! The `upgrade` command, which converts the data to a new PostgreSQL major version. It then runs
//! `apply` to start the new version.

use std::time::{Duration, Instant};

use clap::Args;
use futures_util::future::try_join_all;
use serde_json::Value;

use super::{apply, consent, status};
use crate::base::shell::words;
use crate::cmd::apply::args::ApplyArgs;
use crate::cmd::runtime::block_on;
use crate::component::dr::operations::guards;
use crate::component::patroni::operations::members::PostgresMembers;
use crate::component::postgres::operations::upgrade::{UpgradeMode, upgrade_script};
use crate::facts::services::patroni::PatroniFact;
use crate::playbook::group::GroupId;
use crate::playbook::resource::{Kind, Package};
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;
use crate::workspace::connection::{checkout, connect};
use crate::workspace::history_entry::HistoryEntry;
use crate::workspace::options::Globals;
use crate::workspace::secrets_access::SecretsAccess;

/// Upgrade PostgreSQL to the major version set in cluster.toml.
///
/// Installs the new version alongside the old one and checks that the data is compatible, while the
/// cluster keeps serving. After confirmation, it stops all members, upgrades a copy of the primary's
/// data, and runs `apply` to start the new version. The old data is kept on every node.
#[derive(Debug, Args)]
pub(crate) struct UpgradeArgs {
    /// Install the new version and check compatibility, without downtime.
    #[arg(long)]
    pub(crate) check: bool,
    /// Confirm with the cluster's name instead of a prompt.
    #[arg(long, value_name = "CLUSTER", conflicts_with = "check")]
    pub(crate) confirm: Option<String>,
}

/// The timeout for one script. It allows for slow package downloads and terabytes of data.
const SCRIPT_TIMEOUT: Duration = Duration::from_hours(48);
/// The component whose PostgreSQL instance is not managed by Patroni.
const STANDALONE_COMPONENT: &str = "timescaledb";
/// Rebuilds the planner statistics, which an upgrade does not preserve. Queries are slow without them.
const ANALYZE_SCRIPT: &str = "systemctl reset-failed hacluster-analyze 2>/dev/null\n\
    systemd-run -q --collect --unit=hacluster-analyze --uid=postgres --working-directory=/ vacuumdb --all --analyze-in-stages\n";

pub(super) fn run(ui: &Ui, globals: &Globals, args: &UpgradeArgs) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::Required)?;
    crate::workspace::overrides::check(&workspace)?;
    crate::workspace::version_pins::check_locked(&workspace)?;
    guards::check_major_upgrade(&workspace.inventory)?;
    if !block_on(upgrade_data(ui, &workspace, args))?? {
        return Ok(Exit::Clean);
    }
    let all = ApplyArgs { auto_approve: true, no_diff: true, ..ApplyArgs::default() };
    let exit = apply::run(ui, globals, &all)?;
    if exit == Exit::Clean {
        block_on(start_analyze(ui, &workspace))??;
    }
    Ok(exit)
}

/// Returns true if the data was upgraded, in which case `apply` must start the new version.
async fn upgrade_data(ui: &Ui, workspace: &Workspace, args: &UpgradeArgs) -> Result<bool, Failure> {
    let (reached, observed) =
        connect::connect_and_observe_all(ui, workspace, &status::group_needs(workspace)).await?;
    let wanted = *workspace.inventory.postgres.version;
    let members = workspace.names_with_role("patroni");
    if let Some(unreachable) = members.iter().find(|name| !reached.ok.contains_key(**name)) {
        let message = format!("cannot upgrade: {unreachable} is unreachable, and all members are required");
        return Err(Failure::new(Reason::Unreachable, message));
    }
    let no_primary = || {
        Failure::new(Reason::Unsafe, "cannot upgrade: PostgreSQL has no primary")
            .hint("check the members with `hacluster status`")
    };
    let primary = GroupId::PATRONI.leader_host(&observed.view).ok_or_else(no_primary)?;
    let patroni = observed.facts.get(&primary).and_then(|facts| facts.services.patroni.as_ref()?.present());
    let current = patroni.and_then(PatroniFact::major_version).ok_or_else(no_primary)?;
    if current == wanted {
        ui.print_success(&format!("The cluster already runs PostgreSQL {current}.\n"))?;
        return Ok(false);
    }
    if current > wanted {
        let message = format!("cannot downgrade the data from PostgreSQL {current} to {wanted}");
        return Err(
            Failure::new(Reason::Unsafe, message).hint(format!("set version = {current} in [postgres]"))
        );
    }
    if let Some(failure) = unpinned_standalone_error(workspace, current) {
        return Err(failure);
    }
    let hosts = checkout::lock_cluster(ui, workspace, &reached.ok, "upgrade").await?;
    let replicas = members.iter().filter(|name| **name != primary).map(|name| (*name).to_owned()).collect();
    let rest_port = workspace.inventory.postgres.rest_port;
    let members = PostgresMembers { ui, hosts, primary, replicas, rest_port };
    let from_to = format!("PostgreSQL {current} -> {wanted}");
    Upgrade { workspace, members, from_to, context: workspace.inventory.context() }.run(args).await
}

/// Returns an error if the standalone TimescaleDB instance does not pin its PostgreSQL version. That
/// instance's data is not upgraded, so its version must not change with `postgres.version`.
fn unpinned_standalone_error(workspace: &Workspace, current: u32) -> Option<Failure> {
    let host = workspace.hosts.iter().find(|host| host.has(STANDALONE_COMPONENT))?;
    if workspace.inventory.written(&format!("{STANDALONE_COMPONENT}.version")).is_some() {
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

struct Upgrade<'a> {
    workspace: &'a Workspace,
    members: PostgresMembers<'a>,
    from_to: String,
    /// The variables with which the upgrade's templates are rendered.
    context: Value,
}

impl Upgrade<'_> {
    async fn run(&self, args: &UpgradeArgs) -> Result<bool, Failure> {
        let (ui, primary, started) = (self.members.ui, &self.members.primary, Instant::now());
        let untouched =
            |failure: Failure| failure.hint("PostgreSQL is still running, and its data is unchanged");
        self.install().await.map_err(untouched)?;
        self.run_upgrade_script(UpgradeMode::Check).await.map_err(untouched)?;
        self.members.report_done(&format!("{}: the data is compatible", self.from_to), started)?;
        if args.check {
            return Ok(false);
        }
        ui.print(&format!(
            "\nThe database is unavailable while {primary} upgrades its data and the replicas copy it.\n\
             The old data is kept on every node. All other changes in `hacluster plan` are also applied.\n"
        ))?;
        consent::confirm_cluster_name(ui, self.workspace.name(), args.confirm.as_deref())?;
        let entry = HistoryEntry::start(ui, self.workspace, format!("upgrade ({})", self.from_to));
        entry.finish(self.convert_data().await).map(|()| true)
    }

    /// Stops all members and converts the primary's data. If the conversion fails, the old version starts again.
    async fn convert_data(&self) -> Result<(), Failure> {
        let started = Instant::now();
        self.members.stop().await?;
        if let Err(failure) = self.run_upgrade_script(UpgradeMode::Upgrade).await {
            self.members.start("true").await?;
            return Err(failure.hint("the old PostgreSQL version was restarted with its data intact"));
        }
        self.members.report_done(&format!("{}: upgraded the data", self.from_to), started)?;
        self.upgrade_stanza().await;
        Ok(())
    }

    /// Upgrades the pgBackRest stanza, so that it accepts WAL from the new version and keeps the old
    /// backups. A failure is only printed, because PostgreSQL must start regardless.
    async fn upgrade_stanza(&self) {
        let words = words([self.workspace.name(), &self.members.primary, self.data_dir()]);
        let script = format!(
            "[ ! -x /etc/pgbackrest/backup ] || runuser -u postgres -- /etc/pgbackrest/backup upgraded {words}"
        );
        for host in &self.workspace.hosts {
            if let Err(failure) = self.run_on(host.name.clone(), script.clone()).await {
                let message = failure.message;
                self.members.ui.print_error(&format!(
                    "{message}\nBackups will fail until you run this on that node: {script}"
                ));
            }
        }
    }

    fn data_dir(&self) -> &str {
        self.context["postgres"]["data"].as_str().unwrap_or_default()
    }

    /// Installs the packages of the new version alongside the old ones.
    async fn install(&self) -> Result<(), Failure> {
        let members = self.members.replicas.iter().chain([&self.members.primary]);
        let proxy = self.workspace.inventory.network.proxy.as_deref();
        let install = |host: &String| {
            let of =
                self.workspace.resources.iter().filter(|resource| {
                    resource.playbook == "postgres" && resource.host() == Some(host.as_str())
                });
            let packages: Vec<&Package> = of
                .filter_map(|resource| match &resource.kind {
                    Kind::Package(package) => Some(&**package),
                    _ => None,
                })
                .collect();
            let script = Package::install_script(&packages, &[]);
            self.run_on(host.clone(), script.standalone(proxy))
        };
        try_join_all(members.map(install)).await.map(drop)
    }

    async fn run_upgrade_script(&self, mode: UpgradeMode) -> Result<(), Failure> {
        let script = upgrade_script(mode, self.data_dir(), *self.workspace.inventory.postgres.version);
        self.run_on(self.members.primary.clone(), script).await
    }

    async fn run_on(&self, host: String, script: String) -> Result<(), Failure> {
        Ok(self.members.hosts.run_checked(&host, &script, SCRIPT_TIMEOUT).await.map(drop)?)
    }
}

/// Starts rebuilding the planner statistics on the primary.
async fn start_analyze(ui: &Ui, workspace: &Workspace) -> Result<(), Failure> {
    let (reached, observed) =
        connect::connect_and_observe_all(ui, workspace, &status::group_needs(workspace)).await?;
    let Some(leader) = GroupId::PATRONI.leader_host(&observed.view) else { return Ok(()) };
    let hosts = checkout::lock_cluster(ui, workspace, &reached.ok, "upgrade").await?;
    hosts.run_checked(&leader, ANALYZE_SCRIPT, SCRIPT_TIMEOUT).await.map_err(|error| {
        let hint =
            "queries are slow until you run `vacuumdb --all --analyze-in-stages` on the primary, as postgres";
        Failure::new(Reason::Host, format!("PostgreSQL is running, but ANALYZE did not start on {error}"))
            .hint(hint)
    })?;
    ui.print_success("ANALYZE is running in the background; see `journalctl -u hacluster-analyze`.\n")?;
    Ok(())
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
            let text = include_str!("../../inventories/lab.toml").replace("[timescaledb]", table);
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
