//! Finds the group members that run on a node which is leaving service, and transfers their
//! leadership to other nodes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use petgraph::graph::NodeIndex;

use crate::error::{Failure, Reason};
use crate::exec::{HostResults, Retirement, now, probe_all};
use crate::expand::{Resource, needs};
use crate::facts::{Facts, Needs};
use crate::graph::GraphNode;
use crate::group::{GroupId, Handover, Refusal};
use crate::plan::ObservedState;
use crate::report::ui::Ui;
use crate::resource::{Kind, Script};
use crate::transport::Connection;
use crate::workspace::Workspace;

/// A node that is leaving service, with the observed state of the cluster.
pub(crate) struct LeavingNode<'a> {
    pub(crate) name: &'a str,
    /// The node's resources that belong to a group.
    pub(crate) members: Vec<Resource>,
    /// The node's systemd units that belong to a group.
    pub(crate) units: Vec<String>,
    pub(crate) reached: HostResults<Arc<Connection>>,
    /// The facts to gather from each member, including this node.
    pub(crate) needs: BTreeMap<String, Needs>,
    pub(crate) observed: ObservedState,
}

/// The interval between polls while waiting for a new leader. A switchover takes about 3 s.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const MAX_POLLS: u32 = 120;

/// Returns the group resources of node `name`, in reverse start order.
///
/// If the node is no longer in the inventory, the resources of another node are copied, with `name`
/// and `address` substituted.
pub(crate) fn group_resources(workspace: &Workspace, name: &str, address: Option<&str>) -> Vec<Resource> {
    let known = workspace.hosts.iter().find(|host| host.name == name);
    let Some(template) = known.or_else(|| workspace.hosts.iter().find(|host| !host.is_nas)) else {
        return Vec::new();
    };
    let is_group_resource =
        |resource: &&Resource| resource.group.is_some() && resource.host() == Some(&template.name);
    let for_node = |resource: &Resource| {
        let mut copy = resource.clone();
        if known.is_none() {
            copy.kind = substitute_names(
                &copy.kind,
                &[(&template.name, name), (&template.address.to_string(), address?)],
            )?;
            copy.hosts = vec![name.to_owned()].into();
        }
        Some(copy)
    };
    let resource = |node: &NodeIndex| match workspace.graph.dag[*node] {
        GraphNode::Resource(index) => Some(&workspace.resources[index]),
        _ => None,
    };
    let of_host = workspace.graph.order.iter().rev().filter_map(resource).filter(is_group_resource);
    of_host.filter(|r| !matches!(&r.kind, Kind::Unit(unit) if unit.masked)).filter_map(for_node).collect()
}

/// Returns a copy of `kind` with each pair of strings in `names` substituted.
fn substitute_names(kind: &Kind, names: &[(&String, &str)]) -> Option<Kind> {
    let text = serde_json::to_string(kind).ok()?;
    let text = names.iter().fold(text, |text, (from, to)| text.replace(from.as_str(), to));
    serde_json::from_str(&text).ok()
}

/// Returns the facts needed to assess the groups that `members` belong to.
pub(crate) fn member_needs(members: &[Resource]) -> Needs {
    needs(members).into_values().next().unwrap_or_default().only_group_health()
}

/// Returns the script that transfers the leadership of `group`. The script comes from the first of the
/// leader's `members` that defines such a script.
pub(crate) fn handover_script(
    workspace: &Workspace,
    members: &[Resource],
    observed: &ObservedState,
    group: GroupId,
    handover: &Handover,
) -> Result<Script, Failure> {
    let no_facts = Facts::default();
    let script_of = |resource: &Resource| {
        let facts = observed.facts.get(resource.host()?).unwrap_or(&no_facts);
        let kind = resource.resolve(&workspace.renderer, workspace.secrets.as_deref(), facts, now()).ok()?;
        let is_leader = !matches!(&kind, Kind::EtcdMember(member) if member.name != handover.from);
        kind.manage().leader_transfer_script(&handover.from, &handover.to_id).filter(|_| is_leader)
    };
    let found = members.iter().filter(|resource| resource.group == Some(group)).find_map(script_of);
    found.ok_or_else(|| {
        let message = format!("cannot perform a {} without the cluster's secrets", handover.operation);
        Failure::new(Reason::Secrets, message)
            .hint("copy the secrets file from the machine that created the cluster")
    })
}

impl LeavingNode<'_> {
    /// Returns the groups that have already formed a cluster, each before the groups that it depends on.
    ///
    /// Patroni therefore hands over its leadership before etcd does, so that the new etcd leader can be on
    /// a different node from the new PostgreSQL primary.
    pub(crate) fn formed_groups(&self) -> Vec<GroupId> {
        let formed = |group: &GroupId| group.is_formed(&self.observed.view);
        GroupId::all(&self.observed.view).into_iter().rev().filter(formed).collect()
    }

    /// Returns the handover of `group` if this node is its leader, or an error if no member can
    /// take over.
    pub(crate) fn plan_handover(&self, group: GroupId) -> Result<Option<Handover>, Refusal> {
        group.plan_handover(self.name, None, &self.observed.view)
    }

    /// Waits for the replicas to publish their lag if this node is the primary and none of them can take over yet.
    pub(crate) async fn wait_for_successor(&mut self, ui: &Ui) {
        if self.plan_handover(GroupId::PATRONI).is_err() {
            let probers = crate::connection::connect::probers_for(&self.reached);
            super::candidates::wait_for_lag(ui, None, &probers, &self.needs, &mut self.observed).await;
        }
    }

    /// Transfers the leadership of every group that this node leads, and waits for each new leader.
    pub(crate) async fn hand_over(
        &mut self,
        ui: &Ui,
        workspace: &Workspace,
        retirement: &Retirement,
    ) -> Result<(), Failure> {
        for group in self.formed_groups() {
            let refused = |why: Refusal| self.refusal(&why.message);
            let Some(handover) = self.plan_handover(group).map_err(refused)? else { continue };
            let script = handover_script(workspace, &self.members, &self.observed, group, &handover)?;
            for remark in retirement.announce_handover(group).await {
                ui.print(&format!("{remark}\n"))?;
            }
            retirement.hand_over(&script).await?;
            self.await_leader(group, &handover).await?;
        }
        Ok(())
    }

    async fn await_leader(&mut self, group: GroupId, handover: &Handover) -> Result<(), Failure> {
        for _ in 0..MAX_POLLS {
            self.refresh_observation().await;
            let view = &self.observed.view;
            if group.leader(view).as_ref() == Some(&handover.to) && group.is_healthy(view) {
                return Ok(());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Err(self.refusal(&format!(
            "{} did not become the leader of {} after the {}",
            handover.to,
            group.name(),
            handover.operation
        )))
    }

    async fn refresh_observation(&mut self) {
        let probed =
            probe_all(&crate::connection::connect::probers_for(&self.reached).ok, &self.needs, &()).await;
        self.observed.refresh(probed.ok, &probed.failed, now());
    }

    pub(crate) fn refusal(&self, why: &str) -> Failure {
        Failure::new(Reason::Unsafe, format!("{} cannot be stopped now: {why}", self.name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load_workspace;

    /// Returns the units that would be stopped on the node, and the URLs of its etcd members.
    fn units_and_etcd_urls(name: &str, address: Option<&str>) -> (Vec<String>, Vec<String>) {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml");
        let members = group_resources(&load_workspace(file.into()), name, address);
        let unit = |resource: &Resource| match &resource.kind {
            Kind::Unit(unit) => Some(unit.full_name()),
            _ => None,
        };
        let urls = member_needs(&members)
            .services
            .etcd
            .into_iter()
            .map(|(name, at)| format!("{name} {}", at.client_url));
        (members.iter().filter_map(unit).collect(), urls.collect())
    }

    #[test]
    fn node_missing_from_the_inventory_is_modelled_on_another_node() {
        let both = |units: [&str; 3], url: &str| (units.map(str::to_owned).to_vec(), vec![url.to_owned()]);
        let known = both(
            ["keepalived.service", "patroni.service", "etcd-patroni@node2.service"],
            "node2 https://192.168.15.102:2479",
        );
        assert_eq!(units_and_etcd_urls("node2", None), known);
        let removed = both(
            ["keepalived.service", "patroni.service", "etcd-patroni@node9.service"],
            "node9 https://192.168.15.109:2479",
        );
        assert_eq!(units_and_etcd_urls("node9", Some("192.168.15.109")), removed);
    }
}
