//! Owns what a machine that leaves runs and leads, and who takes that over. Must
//! not know how it is stopped.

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

/// A machine, and what is known of it and of the others.
pub(super) struct Leaving<'a> {
    pub(super) name: &'a str,
    /// All of it that belongs to a group.
    pub(super) members: Vec<Resource>,
    /// All of its units that belong to a group.
    pub(super) units: Vec<String>,
    pub(super) reached: Gathered<Arc<Connection>>,
    /// What all members are asked, its own too.
    pub(super) needs: BTreeMap<String, Needs>,
    pub(super) observed: Observed,
}

/// Between two looks, and how many there are: a switchover takes about 3 s.
const LOOK: Duration = Duration::from_millis(500);
const LOOKS: u32 = 120;

/// What runs its members, the last one started first. Of a machine that is no longer in the file: what another
/// one has, under its name and address.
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

/// The same with other names in it.
fn renamed(kind: &Kind, names: &[(&String, &str)]) -> Option<Kind> {
    let text = serde_json::to_string(kind).ok()?;
    let text = names.iter().fold(text, |text, (from, to)| text.replace(from.as_str(), to));
    serde_json::from_str(&text).ok()
}

/// What its members are asked.
pub(super) fn member_needs(members: &[Resource]) -> Needs {
    needs(members).into_values().next().unwrap_or_default().of_groups()
}

/// Some step among the leader's `members` knows how its leadership in `group` is handed over.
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
        let message = format!("no {} without the cluster's secrets", handover.word);
        Failure::new(Reason::Secrets, message).hint("copy the secrets file from where the cluster was made")
    })
}

impl Leaving<'_> {
    /// Those that there are, each before the ones it leans on: etcd then finds a leader that
    /// does not lead PostgreSQL too.
    pub(super) fn groups(&self) -> Vec<GroupId> {
        let formed = |group: &GroupId| group.formed(&self.observed.view);
        GroupId::ALL.into_iter().rev().filter(formed).collect()
    }

    /// Who takes over what it leads in `group`; an error where nobody can.
    pub(super) fn handover(&self, group: GroupId) -> Result<Option<Handover>, Refusal> {
        group.hands_over(self.name, None, &self.observed.view)
    }

    /// Another one leads in every group when this ends.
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
            "{} does not lead {} after the {}",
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

    /// What is stopped, and where its etcd is asked.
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
