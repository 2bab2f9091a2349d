//! The first check of a node that `node drain` or `node remove` takes out, and the effects that they announce.

use super::candidates;
use crate::connection::connect;
use crate::exec::HostResults;
use crate::health;
use crate::inventory::Host;
use crate::outage::cluster_health::{ClusterHealth, OutageKind};
use crate::playbook::group::{GroupId, Handover};
use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;
use crate::transport::Prober;
use crate::workspace::Workspace;

/// A node without which the cluster can run, and the observation that shows this.
pub(super) struct LeavingNode<'a> {
    host: &'a Host,
    health: ClusterHealth<'a>,
    kind: OutageKind,
}

impl<'a> LeavingNode<'a> {
    /// Observes the cluster, and fails unless it tolerates the outage of `host`.
    pub(super) async fn inspect(
        ui: &Ui,
        workspace: &'a Workspace,
        host: &'a Host,
        probers: &HostResults<Prober>,
        kind: OutageKind,
    ) -> Result<Self, Failure> {
        let mut leaving =
            Self { host, health: ClusterHealth::observe(workspace, probers, kind).await?, kind };
        leaving.wait_for_successor(ui, workspace, probers).await;
        leaving.check()?;
        leaving.health.check_unlogged_tables(host, probers).await?;
        Ok(leaving)
    }

    /// Waits for the replicas to publish their lag if the node is the primary and none can take over yet.
    async fn wait_for_successor(&mut self, ui: &Ui, workspace: &Workspace, probers: &HostResults<Prober>) {
        let observed = &mut self.health.observed;
        if GroupId::PATRONI.plan_handover(&self.host.name, None, &observed.view).is_err() {
            candidates::wait_for_candidate(ui, None, probers, &health::group_needs(workspace), observed)
                .await;
        }
    }

    fn check(&self) -> Result<(), Failure> {
        connect::check_single_cluster(&self.health.observed)?;
        let Err(why) = self.health.check_can_stop(self.host, self.kind) else { return Ok(()) };
        let failure =
            Failure::new(Reason::Unsafe, format!("{} cannot be stopped now: {why}", self.host.name));
        let with_downtime = OutageKind::Drain { allows_downtime: true };
        if self.kind != OutageKind::Removal && self.health.check_can_stop(self.host, with_downtime).is_ok() {
            return Err(failure.hint("accept the outage with --allow-downtime"));
        }
        Err(failure)
    }

    /// Describes each leader role that moves, and the other effects that clients notice, one per line.
    pub(super) fn describe_effects(&self) -> String {
        let (host, health) = (self.host, &self.health);
        let handovers =
            health.groups().filter(|group| health.has_successor(*group, host)).filter_map(|group| {
                let Handover { operation, from, to, client_impact, .. } =
                    group.plan_handover(&host.name, None, &health.observed.view).ok()??;
                let impact =
                    if client_impact.is_empty() { String::new() } else { format!(", {client_impact}") };
                Some(format!("{}: {operation} from {from} to {to}{impact}", group.name()))
            });
        let downtime =
            health.downtime_reasons(host, self.kind).into_iter().map(|reason| format!("downtime: {reason}"));
        let lines = handovers.chain(health.effects(host, self.kind)).chain(downtime);
        lines.map(|line| format!("  {line}\n")).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;
    use crate::cmd::tests::{TestProject, fake_probers, quiet_ui};
    use crate::facts::services::patroni::PatroniFact;
    use crate::facts::{Fact, Facts};
    use crate::plan::ObservedState;
    use crate::transport::tests::fake::FakeConnection;

    #[tokio::test]
    async fn a_leaving_primary_probes_again_if_its_replica_has_not_published_its_lag() {
        let workspace = TestProject::new().with_secrets().workspace();
        for (index, lag, probes_again) in
            [(0, json!("unknown"), true), (0, json!(0), false), (1, json!("unknown"), false)]
        {
            let cluster = json!({"members": [
                {"name": "n1", "role": "leader", "state": "running", "timeline": 2},
                {"name": "n2", "role": "replica", "state": "streaming", "timeline": 2, "lag": lag},
            ]});
            let member = json!({"state": "running", "timeline": 2, "replication_state": "streaming"});
            let patroni = PatroniFact {
                has_data: true,
                member: Some(member),
                cluster: Some(cluster),
                ..PatroniFact::default()
            };
            let mut facts = Facts::default();
            facts.services.patroni = Some(Fact::Present(patroni));
            let observed = ObservedState::new([("n2".to_owned(), facts)].into(), BTreeMap::new(), 1);
            let (host, replica) = (&workspace.hosts[index], FakeConnection::new("n2"));
            let mut leaving = LeavingNode {
                host,
                health: ClusterHealth::new(&workspace, observed),
                kind: OutageKind::Removal,
            };
            leaving
                .wait_for_successor(&quiet_ui(), &workspace, &fake_probers(&[("n2", replica.clone())]))
                .await;
            assert_eq!(
                !replica.calls().is_empty(),
                probes_again,
                "{} leaves, and the lag is {lag}",
                host.name
            );
        }
    }
}
