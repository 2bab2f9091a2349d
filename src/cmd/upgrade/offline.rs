//! `upgrade` and `upgrade --link`, which stop all members and run `pg_upgrade` on the primary.

use std::time::Instant;

use super::{UpgradeArgs, apply_all, assess, check_versions, lock_members, no_primary_error};
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::quote;
use crate::cmd::backup::{require_backup_hosts, tasks};
use crate::cmd::consent;
use crate::cmd::runtime::block_on;
use crate::component::patroni::operations::members::PostgresMembers;
use crate::component::pgbackrest::operations::repository::upgrade_stanza;
use crate::component::postgres::operations::upgrade::packages::{self, SCRIPT_TIMEOUT};
use crate::component::postgres::operations::upgrade::script::{
    InterruptedUpgrade, Transfer, interrupted_upgrade, progress_script,
};
use crate::component::postgres::operations::upgrade::session::UpgradeSession;
use crate::connection::{checkout, connect};
use crate::exec::{DetachedStep, LockedHosts};
use crate::facts::services::patroni::PatroniFact;
use crate::health;
use crate::playbook::group::GroupId;
use crate::playbook::resource::Script;
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::secrets::redact::SecretMask;
use crate::workspace::Workspace;
use crate::workspace::history_entry::HistoryEntry;

pub(super) fn run(
    ui: &Ui,
    globals: &Globals,
    workspace: &Workspace,
    args: &UpgradeArgs,
) -> Result<Exit, Failure> {
    let backup_hosts = if args.link { require_backup_hosts(workspace, globals)? } else { Vec::new() };
    if !block_on(upgrade_data(ui, workspace, args, &backup_hosts))?? {
        return Ok(Exit::Clean);
    }
    let exit = apply_all(ui, globals, None)?;
    if exit == Exit::Clean {
        block_on(start_analyze(ui, workspace))??;
    }
    Ok(exit)
}

/// Returns true if the data was upgraded, in which case `apply` must start the new version.
async fn upgrade_data(
    ui: &Ui,
    workspace: &Workspace,
    args: &UpgradeArgs,
    backup_hosts: &[&str],
) -> Result<bool, Failure> {
    let transfer = if args.link { Transfer::Link } else { Transfer::Copy };
    let mut upgrade = Upgrade::open(ui, workspace, transfer).await?;
    if upgrade.current == *workspace.inventory.postgres.version {
        ui.print_success(&format!("The cluster already runs PostgreSQL {}.\n", upgrade.current))?;
        return Ok(false);
    }
    check_versions(workspace, upgrade.current)?;
    if upgrade.interrupted.is_some() {
        ui.print("An earlier upgrade was interrupted, and all members are stopped.\n")?;
    } else {
        upgrade = upgrade.assess().await?;
        upgrade.check().await?;
    }
    if args.check {
        return Ok(false);
    }
    let kept = if args.link {
        "A backup comes first, and the replicas keep the old data"
    } else {
        "The old data is kept on every node"
    };
    ui.print(&format!(
        "\nThe database is unavailable while {} upgrades its data and the replicas copy it.\n\
         {kept}. All other changes in `{HACLUSTER} plan` are also applied.\n",
        upgrade.members.primary
    ))?;
    consent::confirm_cluster_name(ui, workspace.name(), args.confirm.as_deref())?;
    if args.link && upgrade.interrupted.is_none() {
        // The backup takes the lock itself. A full backup fails unless its verification passes.
        drop(upgrade);
        let backup = tasks::run_backup(ui, workspace, backup_hosts, "full").await;
        backup.map_err(|failure| failure.hint("the upgrade was not started"))?;
        ui.print_success("took and verified a full backup\n")?;
        upgrade = Upgrade::open(ui, workspace, transfer).await?.assess().await?;
    }
    let entry = HistoryEntry::start(ui, workspace, format!("upgrade ({})", upgrade.versions()));
    entry.finish(upgrade.convert_data().await).map(|()| true)
}

struct Upgrade<'a> {
    workspace: &'a Workspace,
    members: PostgresMembers<'a>,
    current: u32,
    transfer: Transfer,
    interrupted: Option<InterruptedUpgrade>,
}

impl<'a> Upgrade<'a> {
    async fn open(ui: &'a Ui, workspace: &'a Workspace, transfer: Transfer) -> Result<Self, Failure> {
        let (reached, observed) =
            connect::connect_and_observe_all(ui, workspace, &health::group_needs(workspace)).await?;
        let hosts = lock_members(ui, workspace, &reached.ok).await?;
        let running = GroupId::PATRONI.leader_host(&observed.view).and_then(|primary| {
            let patroni = observed.facts.get(&primary)?.services.patroni.as_ref()?.present()?;
            Some((primary, PatroniFact::major_version(patroni)?))
        });
        let interrupted = if running.is_none() { find_interrupted(workspace, &hosts).await } else { None };
        let stopped = interrupted.as_ref().map(|found| (found.primary.clone(), found.from_version));
        let (primary, current) = running.or(stopped).ok_or_else(no_primary_error)?;
        let names = workspace.names_with_role("patroni").into_iter();
        let replicas = names.filter(|name| *name != primary).map(str::to_owned).collect();
        let members = PostgresMembers {
            ui,
            hosts,
            primary,
            replicas,
            rest_port: workspace.inventory.postgres.rest_port,
        };
        Ok(Self { workspace, members, current, transfer, interrupted })
    }

    fn versions(&self) -> String {
        format!("PostgreSQL {} -> {}", self.current, *self.workspace.inventory.postgres.version)
    }

    async fn assess(mut self) -> Result<Self, Failure> {
        let mut session = UpgradeSession::open(self.members.ui, self.workspace, self.members.hosts).await?;
        let assessed = assess(&mut session, false).await;
        self.members.hosts = session.close().await;
        assessed.map(|()| self).map_err(untouched)
    }

    async fn check(&self) -> Result<(), Failure> {
        let (PostgresMembers { hosts, primary, .. }, started) = (&self.members, Instant::now());
        packages::install(self.workspace, hosts).await.map_err(untouched)?;
        let script = self.transfer.check_script(&self.workspace.inventory);
        hosts.run_checked(primary, &script, SCRIPT_TIMEOUT).await.map_err(|error| untouched(error.into()))?;
        self.members.report_done(&format!("{}: the data is compatible", self.versions()), started)
    }

    /// Stops all members and converts the primary's data. If the conversion fails, the old version starts again.
    async fn convert_data(&self) -> Result<(), Failure> {
        let (PostgresMembers { ui, hosts, primary, .. }, started) = (&self.members, Instant::now());
        self.members.stop().await?;
        if !self.interrupted.as_ref().is_some_and(|found| found.is_converted) {
            // Detached, so that a lost connection does not leave the servers of pg_upgrade running.
            let script = format!("set +e\n{}", self.transfer.upgrade_script(&self.workspace.inventory));
            let step = DetachedStep {
                name: "pg_upgrade",
                script: Script::new(script),
                timeout: SCRIPT_TIMEOUT,
                proxy: None,
                known_secrets: SecretMask::default(),
            };
            if let Err(cause) = hosts.run_detached(primary, step, &()).await {
                self.members.start("true").await?;
                return Err(Failure::on_host(primary, cause)
                    .hint("the old PostgreSQL version was restarted with its data intact"));
            }
        }
        self.members.report_done(&format!("{}: upgraded the data", self.versions()), started)?;
        upgrade_stanza(ui, self.workspace, hosts, primary).await;
        Ok(())
    }
}

fn untouched(failure: Failure) -> Failure {
    failure.hint("PostgreSQL is still running, and its data is unchanged")
}

async fn find_interrupted(cluster: &Cluster, hosts: &LockedHosts) -> Option<InterruptedUpgrade> {
    let (script, mut outputs) = (progress_script(&cluster.inventory), Vec::new());
    for host in cluster.names_with_role("patroni") {
        outputs.push((host.to_owned(), hosts.run_checked(host, &script, SCRIPT_TIMEOUT).await.ok()?));
    }
    interrupted_upgrade(&outputs)
}

/// Starts rebuilding the planner statistics on the primary.
async fn start_analyze(ui: &Ui, workspace: &Workspace) -> Result<(), Failure> {
    let (reached, observed) =
        connect::connect_and_observe_all(ui, workspace, &health::group_needs(workspace)).await?;
    let Some(leader) = GroupId::PATRONI.leader_host(&observed.view) else { return Ok(()) };
    let hosts = checkout::lock_cluster(ui, workspace, &reached.ok, "upgrade").await?;
    let script = format!(
        "systemctl reset-failed hacluster-analyze 2>/dev/null\n\
         systemd-run -q --collect --unit=hacluster-analyze --uid=postgres --working-directory=/ -E PGPORT={} sh -c {}\n",
        workspace.inventory.postgres.port,
        quote(&include_str!("analyze.sh").replace('$', "$$"))
    );
    hosts.run_checked(&leader, &script, SCRIPT_TIMEOUT).await.map_err(|error| {
        let hint =
            format!("queries are slow until you run `{HACLUSTER} exec --on {leader} --timeout 12h -- runuser -u postgres -- vacuumdb --all --analyze-in-stages`");
        Failure::new(Reason::Host, format!("PostgreSQL is running, but ANALYZE did not start on {error}"))
            .hint(hint)
    })?;
    ui.print_success(&format!("ANALYZE is running in the background; see `{HACLUSTER} exec --on {leader} -- journalctl -u hacluster-analyze`.\n"))?;
    Ok(())
}
