//! Finds the group members that run on a node which is leaving service, and transfers their
//! leadership to other nodes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use petgraph::graph::NodeIndex;

use super::apply;
use super::world::World;
use crate::error::{Failure, Reason};
use crate::exec::{Gathered, Retirement, now, probe_all};
use crate::expand::{Resource, needs};
use crate::facts::{Facts, Needs};
use crate::graph::Node;
use crate::group::{GroupId, Handover, Refusal};
use crate::plan::Observed;
use crate::report::ui::Ui;
use crate::resource::{Kind, Script};
use crate::transport::Connection;

/// A node that is leaving service, with the observed state of the cluster.
pub(super) struct Leaving<'a> {
    pub(super) name: &'a str,
    /// The node's resources that belong to a group.
    pub(super) members: Vec<Resource>,
    /// The node's systemd units that belong to a group.
    pub(super) units: Vec<String>,
    pub(super) reached: Gathered<Arc<Connection>>,
    /// The facts to gather from each member, including this node.
    pub(super) needs: BTreeMap<String, Needs>,
    pub(super) observed: Observed,
}

/// The interval and the number of polls while waiting for a new leader. A switchover takes about 3
/// s.
const LOOK: Duration = Duration::from_millis(500);
const LOOKS: u32 = 120;

/// Returns the group resources of node `name`, in reverse start order.
///
/// If the node is no longer in the inventory, the resources of another node are copied, with `name`
/// and `address` substituted.
pub(super) fn members(world: &World, name: &str, address: Option<&str>) -> Vec<Resource> {
    let known = world.hosts.iter().find(|host| host.name == name);
    let Some(like) = known.or_else(|| world.hosts.iter().find(|host| !host.is_nas)) else {
        return Vec::new();
    };
    let here = |resource: &&Resource| resource.group.is_some() && resource.host() == Some(&like.name);
    let own = |resource: &Resource| {
        let mut own = resource.clone();
        if known.is_none() {
            own.kind = renamed(&own.kind, &[(&like.name, name), (&like.address.to_string(), address?)])?;
            own.hosts = vec![name.to_owned()].into();
        }
        Some(own)
    };
    let resource = |node: &NodeIndex| match world.graph.dag[*node] {
        Node::Resource(index) => Some(&world.resources[index]),
        _ => None,
    };
    let of_host = world.graph.order.iter().rev().filter_map(resource).filter(here);
    of_host.filter(|r| !matches!(&r.kind, Kind::Unit(unit) if unit.masked)).filter_map(own).collect()
}

/// Returns a copy of `kind` with each pair of strings in `names` substituted.
fn renamed(kind: &Kind, names: &[(&String, &str)]) -> Option<Kind> {
    let text = serde_json::to_string(kind).ok()?;
    let text = names.iter().fold(text, |text, (from, to)| text.replace(from.as_str(), to));
    serde_json::from_str(&text).ok()
}

/// Returns the facts needed to assess the groups that `members` belong to.
pub(super) fn member_needs(members: &[Resource]) -> Needs {
    needs(members).into_values().next().unwrap_or_default().of_groups()
}

/// Returns the script that transfers the leadership of `group`, taken from the first of the
/// leader's `members` that provides one.
pub(super) fn script(
    world: &World,
    members: &[Resource],
    observed: &Observed,
    group: GroupId,
    handover: &Handover,
) -> Result<Script, Failure> {
    let nothing = Facts::default();
    let of = |resource: &Resource| {
        let facts = observed.facts.get(resource.host()?).unwrap_or(&nothing);
        let kind = resource.resolve(&world.renderer, world.secrets.as_deref(), facts, now()).ok()?;
        let leads = !matches!(&kind, Kind::EtcdMember(member) if member.name != handover.from);
        kind.manage().hand_over(&handover.from, &handover.to_id).filter(|_| leads)
    };
    let found = members.iter().filter(|resource| resource.group == Some(group)).find_map(of);
    found.ok_or_else(|| {
        let message = format!("cannot perform a {} without the cluster's secrets", handover.word);
        Failure::new(Reason::Secrets, message).hint("copy the secrets file from the machine that created the cluster")
    })
}

impl Leaving<'_> {
    /// Returns the groups that are formed, each before the groups that it depends on.
    ///
    /// In this order, etcd can choose a leader that is not also the PostgreSQL primary.
    pub(super) fn groups(&self) -> Vec<GroupId> {
        let formed = |group: &GroupId| group.formed(&self.observed.view);
        GroupId::ALL.into_iter().rev().filter(formed).collect()
    }

    /// Returns the handover of `group` if this node is its leader, or an error if no member can
    /// take over.
    pub(super) fn handover(&self, group: GroupId) -> Result<Option<Handover>, Refusal> {
        group.hands_over(self.name, None, &self.observed.view)
    }

    /// Transfers the leadership of every group that this node leads, and waits for each new leader.
    pub(super) async fn hand_over(
        &mut self,
        ui: &Ui,
        world: &World,
        retirement: &Retirement,
    ) -> Result<(), Failure> {
        for group in self.groups() {
            let refused = |why: Refusal| self.refusal(&why.says);
            let Some(handover) = self.handover(group).map_err(refused)? else { continue };
            let script = script(world, &self.members, &self.observed, group, &handover)?;
            for remark in retirement.announce(group).await {
                ui.say(&format!("{remark}\n"))?;
            }
            retirement.hand_over(&script).await.map_err(apply::failure)?;
            self.await_leader(group, &handover).await?;
        }
        Ok(())
    }

    async fn await_leader(&mut self, group: GroupId, handover: &Handover) -> Result<(), Failure> {
        for _ in 0..LOOKS {
            self.look_again().await;
            let view = &self.observed.view;
            if group.leader(view).as_ref() == Some(&handover.to) && group.healthy(view) {
                return Ok(());
            }
            tokio::time::sleep(LOOK).await;
        }
        Err(self.refusal(&format!(
            "{} did not become the leader of {} after the {}",
            handover.to,
            group.word(),
            handover.word
        )))
    }

    async fn look_again(&mut self) {
        let probed = probe_all(&super::reach::handles(&self.reached).ok, &self.needs, &()).await;
        self.observed.renew(probed.ok, &probed.failed, now());
    }

    pub(super) fn refusal(&self, why: &str) -> Failure {
        Failure::new(Reason::Unsafe, format!("{} cannot be stopped now: {why}", self.name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load;

    /// Returns the units that would be stopped on the node, and the URLs of its etcd members.
    fn told(name: &str, address: Option<&str>) -> (Vec<String>, Vec<String>) {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml");
        let members = members(&load(file.into()), name, address);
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
    fn a_machine_that_is_no_longer_in_the_file_is_like_another_under_its_own_name() {
        let both = |units: [&str; 3], url: &str| (units.map(str::to_owned).to_vec(), vec![url.to_owned()]);
        let known = both(
            ["keepalived.service", "patroni.service", "etcd-patroni@node2.service"],
            "node2 https://192.168.15.102:2479",
        );
        assert_eq!(told("node2", None), known);
        let stranger = both(
            ["keepalived.service", "patroni.service", "etcd-patroni@node9.service"],
            "node9 https://192.168.15.109:2479",
        );
        assert_eq!(told("node9", Some("192.168.15.109")), stranger);
    }
}
