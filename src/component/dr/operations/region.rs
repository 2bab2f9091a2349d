//! Connects to the nodes of one region, observes its state and changes its role.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::try_join_all;

use crate::base::node_package;
use crate::base::shell::quote;
use crate::component::dr::facts::{RegionState, probe_script};
use crate::connection::{checkout, connect};
use crate::exec::Deadline;
use crate::exec::{HostResults, LockedHosts, now, probe_all};
use crate::facts::Needs;
use crate::facts::services::patroni::PatroniEndpoint;
use crate::inventory::product::dr::members;
use crate::plan::ObservedState;
use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;
use crate::transport::Prober;
use crate::workspace::Workspace;

const PROGRAM: &str = "/usr/local/sbin/hacluster-region";
const SCRIPT_TIMEOUT: Duration = Duration::from_mins(10);

pub(crate) struct Region<'a> {
    pub(crate) workspace: &'a Workspace,
    pub(crate) state: RegionState,
    /// A host whose Patroni responds.
    patroni_host: Option<String>,
    probers: HostResults<Prober>,
    /// The locked hosts, without which the region cannot be changed.
    locked: Option<LockedHosts>,
}

impl<'a> Region<'a> {
    /// Observes a region, which may be unreachable. With `lock`, locks its reachable hosts for that command first.
    pub(crate) async fn open(workspace: &'a Workspace, lock: Option<(&Ui, &str)>) -> Result<Self, Failure> {
        let names: Vec<&str> = workspace
            .hosts
            .iter()
            .filter(|host| !host.is_hypervisor())
            .map(|host| host.name.as_str())
            .collect();
        let reached = connect::connect_hosts(workspace, &names, &()).await?;
        let locked = match lock.filter(|_| !reached.ok.is_empty()) {
            Some((ui, command)) => Some(checkout::lock_cluster(ui, workspace, &reached.ok, command).await?),
            None => None,
        };
        let probers = connect::probers_for(&reached);
        let mut region =
            Self { workspace, state: RegionState::default(), patroni_host: None, probers, locked };
        region.refresh().await;
        Ok(region)
    }

    pub(crate) fn name(&self) -> &'a str {
        self.workspace.name()
    }

    /// Returns a command line for this region, in backticks.
    pub(crate) fn command(&self, arguments: &str) -> String {
        let line = format!("hacluster --file {} {arguments}", quote(&self.workspace.file.to_string_lossy()));
        format!("`{line}`")
    }

    /// Returns one sentence for each host that could not be reached.
    pub(crate) fn connection_errors(&self) -> impl Iterator<Item = String> {
        self.probers.failed.iter().map(|(host, why)| format!("{host} {}", why.kind.singular_phrase()))
    }

    pub(crate) async fn refresh(&mut self) {
        let inventory = &self.workspace.inventory;
        let mut needs = Needs::default();
        needs.queries.insert(probe_script(inventory));
        needs.services.patroni = Some(PatroniEndpoint::local(inventory));
        let needs = members(inventory).into_iter().map(|host| (host.name, needs.clone())).collect();
        let observed =
            ObservedState::new(probe_all(&self.probers.ok, &needs, &()).await.ok, BTreeMap::new(), now());
        let patroni = &observed.view.services.patroni;
        self.state = RegionState::new(inventory, &observed.facts, patroni);
        self.patroni_host = self.state.leader.clone().or_else(|| patroni.statuses.keys().next().cloned());
    }

    /// Polls the region until `is_done`. `goal` completes the error "the region did not ...".
    pub(crate) async fn wait_until(
        &mut self,
        goal: &str,
        seconds: u64,
        is_done: impl Fn(&RegionState) -> bool,
    ) -> Result<(), Failure> {
        let deadline = Deadline::after(Duration::from_secs(seconds));
        loop {
            self.refresh().await;
            if is_done(&self.state) {
                return Ok(());
            }
            if !deadline.pause().await {
                break;
            }
        }
        let message = format!("region {} did not {goal} within {seconds} s", self.name());
        Err(Failure::new(Reason::Host, message)
            .hint(format!("Patroni keeps trying; see {}", self.command("logs postgres"))))
    }

    /// Fails unless the region's leader has the program that changes roles.
    pub(crate) async fn check_applied(&self) -> Result<(), Failure> {
        let Some(host) = &self.patroni_host else { return Ok(()) };
        let script =
            format!("test -x {PROGRAM} || {{ echo '[dr] has not been applied to this node' >&2; exit 1; }}");
        self.run(host, &script)
            .await
            .map(drop)
            .map_err(|failure| failure.hint(format!("run {}", self.command("apply"))))
    }

    /// Runs an action of the program `patroni.region`, on the leader if there is one, and returns its output.
    pub(crate) async fn act(&self, action: &str) -> Result<String, Failure> {
        let host = self.patroni_host.as_ref().ok_or_else(|| {
            Failure::new(Reason::Host, format!("no Patroni member of region {} responds", self.name()))
        })?;
        self.run(
            host,
            &format!(
                "cd / && runuser -u postgres -- {} {action}",
                node_package::command("patroni.region", [])
            ),
        )
        .await
    }

    /// Starts a full backup if the region has backups, because its repository lacks the WAL of other regions.
    pub(crate) async fn start_backup(&self) -> Result<(), Failure> {
        // pgBackRest fails if pg_control still has the timeline from before the promotion.
        self.act("checkpoint").await?;
        let script =
            "! test -x /etc/pgbackrest/backup || systemctl start --no-block pgbackrest-backup@full.service";
        try_join_all(self.probers.ok.keys().map(|host| self.run(host, script))).await.map(drop)
    }

    /// Cancels running backups, which would fail when the primary stops. An earlier failure stays visible.
    pub(crate) async fn cancel_backups(&self) -> Result<(), Failure> {
        let script = r#"for unit in pgbackrest-backup@full pgbackrest-backup@diff; do
            test "$(systemctl is-active $unit)" = activating || continue
            systemctl stop $unit || exit
            ! systemctl -q is-failed $unit || systemctl reset-failed $unit
        done"#;
        try_join_all(self.probers.ok.keys().map(|host| self.run(host, script))).await.map(drop)
    }

    /// Fails unless every member can rename its data directory, and has room for a second copy.
    pub(crate) async fn check_reinit(&self) -> Result<(), Failure> {
        self.reinit_step("check").await
    }

    /// Renames the data directories of a fenced region, and makes Patroni copy the primary region. Returns
    /// the new name.
    pub(crate) async fn reinit(&self) -> Result<String, Failure> {
        let kept = format!("{}.replaced-{}", self.data_directory(), now());
        let mut hosts = self.workspace.hosts.iter();
        let etcd =
            hosts.find(|host| !host.etcd_members.is_empty() && self.probers.ok.contains_key(&host.name));
        let etcd = etcd.ok_or_else(|| Failure::new(Reason::Host, "no etcd member is reachable"))?;
        self.reinit_step("stop").await?;
        let emptied = async {
            self.reinit_step(&format!("rename {}", quote(&kept))).await?;
            self.run(&etcd.name, &self.reinit_script(&format!("forget {}", quote(self.name())))).await
        };
        let emptied = emptied.await;
        self.reinit_step("start").await?;
        emptied.map(|_| kept)
    }

    async fn reinit_step(&self, step: &str) -> Result<(), Failure> {
        let (members, script) = (members(&self.workspace.inventory), self.reinit_script(step));
        try_join_all(members.iter().map(|host| self.run(&host.name, &script))).await.map(drop)
    }

    fn reinit_script(&self, step: &str) -> String {
        format!("set -- {} {step}\n{}", quote(self.data_directory()), include_str!("reinit.sh"))
    }

    fn data_directory(&self) -> &str {
        self.workspace.inventory.postgres.data.as_deref().unwrap_or_default()
    }

    async fn run(&self, host: &str, script: &str) -> Result<String, Failure> {
        let locked =
            self.locked.as_ref().ok_or_else(|| Failure::on_host(host, "the region is unreachable"))?;
        Ok(locked.run_checked(host, script, SCRIPT_TIMEOUT).await?.trim().to_owned())
    }
}

/// Opens all regions at once, so that unreachable regions share one connection timeout.
pub(crate) async fn open_all<'a>(
    own: &'a Workspace,
    others: &'a [Workspace],
    lock: Option<(&Ui, &str)>,
) -> Result<(Region<'a>, Vec<Region<'a>>), Failure> {
    let all = std::iter::once(own).chain(others);
    let mut regions = try_join_all(all.map(|workspace| Region::open(workspace, lock))).await?;
    Ok((regions.remove(0), regions))
}

/// Returns the name and state of each region.
pub(crate) fn states<'r>(regions: &'r [Region<'_>]) -> Vec<(&'r str, &'r RegionState)> {
    regions.iter().map(|region| (region.name(), &region.state)).collect()
}
