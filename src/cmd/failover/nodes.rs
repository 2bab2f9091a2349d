//! Surveys the nodes for a failover, and performs the failover on them.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::try_join_all;

use super::decision::{FailoverPlan, FailoverSurvey};
use super::position::WalPosition;
use crate::base::builtin;
use crate::base::shell::{quote, words};
use crate::connection::unlisted_nodes::UnlistedNode;
use crate::exec::LockedHosts;
use crate::inventory::Host;
use crate::plan::{ObservedState, UnreachableKind};
use crate::report::error::Failure;
use crate::report::ui::Ui;
use crate::workspace::Workspace;

const NODE_FUNCTIONS: &str = include_str!("node.sh");
/// The time allowed for the promotion, which may include crash recovery.
const PROMOTION_SECONDS: u64 = 300;
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(PROMOTION_SECONDS + 30);

/// The reachable nodes, locked for a failover.
pub(crate) struct FailoverNodes<'a> {
    pub(crate) workspace: &'a Workspace,
    pub(crate) hosts: LockedHosts,
    /// The nodes that the inventory lacks. They count as lost, because they may be running behind a partition.
    pub(crate) unlisted: &'a [UnlistedNode],
}

impl<'a> FailoverNodes<'a> {
    /// Reads the survivors' WAL positions, and looks for evidence that an unreachable node is running.
    pub(crate) async fn survey(&self, observed: ObservedState) -> Result<FailoverSurvey<'a>, Failure> {
        let members =
            self.workspace.hosts.iter().filter(|host| host.has("patroni") || !host.etcd_members.is_empty());
        let (survivors, unreachable): (Vec<&Host>, Vec<&Host>) =
            members.partition(|host| observed.facts.contains_key(&host.name));
        let mut positions = BTreeMap::new();
        for host in survivors.iter().filter(|host| host.has("patroni")) {
            let position = WalPosition::parse(&self.call(&host.name, "print_position").await?);
            positions.extend(position.map(|position| (host.name.as_str(), position)));
        }
        let evidence = unreachable.iter().map(|host| self.evidence_of_running(host, &survivors, &observed));
        let evidence = try_join_all(evidence).await?;
        let lost = unreachable.iter().map(|host| host.name.as_str()).zip(evidence);
        let lost = lost.chain(self.unlisted.iter().map(|node| (node.name.as_str(), None))).collect();
        let is_strict = self.workspace.inventory.postgres.synchronous_mode_strict;
        Ok(FailoverSurvey { view: observed.view, survivors, lost, positions, is_strict })
    }

    async fn evidence_of_running(
        &self,
        host: &Host,
        survivors: &[&Host],
        observed: &ObservedState,
    ) -> Result<Option<String>, Failure> {
        use UnreachableKind::{NoRoot, Refused, Unreadable};
        if let Some(kind @ (Refused | NoRoot | Unreadable)) =
            observed.unreachable.get(&host.name).map(|why| why.kind)
        {
            return Ok(Some(format!("it {}", kind.singular_phrase())));
        }
        let postgres = &self.workspace.inventory.postgres;
        let ports = [postgres.port, postgres.rest_port].into_iter().filter(|_| host.has("patroni"));
        let ports = ports.chain(host.etcd_members.iter().map(|member| member.peer_port));
        let ports: Vec<String> = ports.map(|port| port.to_string()).collect();
        let probe = format!("print_open_ports {} {}", host.address, ports.join(" "));
        let outputs =
            try_join_all(survivors.iter().map(|survivor| self.call(&survivor.name, &probe))).await?;
        Ok(survivors.iter().zip(outputs).find_map(|(survivor, output)| {
            let port: u16 = output.lines().next()?.parse().ok()?;
            Some(format!("{} can connect to its port {port}", survivor.name))
        }))
    }

    /// Verifies that the etcd steps of `plan` can succeed, without changing the cluster.
    pub(crate) async fn check(&self, plan: &FailoverPlan<'_>) -> Result<(), Failure> {
        self.call(plan.etcd_host, "require_etcdctl").await?;
        if plan.rebuilds_etcd {
            self.run_etcd_action(plan.etcd_host, "check", plan.etcd_member).await?;
        }
        Ok(())
    }

    pub(crate) async fn fail_over(&self, ui: &Ui, plan: &FailoverPlan<'_>) -> Result<(), Failure> {
        let mut request = format!("request_promotion {}", quote(plan.target));
        if plan.ends_strict_mode {
            request = format!("end_strict_mode && {request}");
        }
        if plan.rebuilds_etcd {
            self.rebuild_etcd(ui, plan).await?;
            let stopped = words(plan.replicas.iter().chain(&plan.lost).copied());
            request = format!("{request} && forget_members {stopped}");
        }
        ui.print(&format!("Promoting {}\n", plan.target))?;
        self.call(plan.etcd_host, &request).await?;
        self.call(plan.target, &format!("wait_until_primary {PROMOTION_SECONDS}")).await?;
        try_join_all(plan.replicas.iter().map(|host| self.run(host, "systemctl start --no-block patroni")))
            .await?;
        Ok(())
    }

    /// Stops the other PostgreSQL servers and etcd members, and then starts the new etcd cluster.
    async fn rebuild_etcd(&self, ui: &Ui, plan: &FailoverPlan<'_>) -> Result<(), Failure> {
        if !plan.replicas.is_empty() {
            ui.print(&format!("Stopping PostgreSQL on {}\n", plan.replicas.join(", ")))?;
            try_join_all(plan.replicas.iter().map(|host| self.call(host, "stop_postgres"))).await?;
        }
        ui.print(&format!("Rebuilding etcd on {}\n", plan.etcd_host))?;
        for host in self.workspace.hosts.iter().filter(|host| !plan.lost.contains(&host.name.as_str())) {
            for member in host.etcd_members.iter().filter(|member| member.name != plan.etcd_member) {
                self.run_etcd_action(&host.name, "retire", &member.name).await?;
            }
        }
        if plan.target != plan.etcd_host {
            self.call(plan.target, "discard_etcd_token").await?;
        }
        self.run_etcd_action(plan.etcd_host, "rebuild", plan.etcd_member).await
    }

    async fn run_etcd_action(&self, host: &str, action: &str, member: &str) -> Result<(), Failure> {
        let script = builtin::template("etcd/rebuild.sh");
        self.run(host, &format!("set -- {}\n{script}", words([action, member]))).await.map(drop)
    }

    /// Runs a command that uses the functions of `node.sh`, and returns its output.
    async fn call(&self, host: &str, command: &str) -> Result<String, Failure> {
        let postgres = &self.workspace.inventory.postgres;
        let script = format!(
            "pg_bin=/usr/lib/postgresql/{}/bin pg_data={} pg_port={} rest_port={} etcd_prefix=/hac/{}\n\
             {NODE_FUNCTIONS}\n{command}",
            postgres.version,
            quote(postgres.data.as_deref().unwrap_or_default()),
            postgres.port,
            postgres.rest_port,
            quote(self.workspace.name()),
        );
        self.run(host, &script).await
    }

    async fn run(&self, host: &str, script: &str) -> Result<String, Failure> {
        Ok(self.hosts.run_checked(host, script, SCRIPT_TIMEOUT).await?)
    }
}
