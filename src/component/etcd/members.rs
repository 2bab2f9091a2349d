//! The `etcd_members` resource kind, which removes the etcd members that are no longer in the
//! inventory. The removal is sent to the remaining members, so the removed host need not be
//! reachable.

use serde::{Deserialize, Serialize};

use crate::component::etcd::facts::{EtcdRow, EtcdView};
use crate::component::etcd::login::RootLogin;
use crate::facts::{Facts, Needs, View};
use crate::quorum::{majority, margin};
use crate::resource::change::{self, Change, Field, Fields, Have, fields};
use crate::resource::{Manage, Removal, ResolveError, Resolver, Retire, Script};
use crate::shell::words;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdMembers {
    #[serde(default)]
    pub name: String,
    /// All members in the inventory, as `name=peer,...`.
    pub cluster: String,
    /// The client URLs of those members, separated by spaces.
    pub endpoints: String,
    pub ca: String,
    /// The path of the client certificate and key, without the extension.
    pub identity: String,
    #[serde(skip)]
    pub root: RootLogin,
}

/// Returns a member's name, or its peer URL or id if it has never started and so has no name.
fn called(row: &EtcdRow) -> &str {
    if row.name.is_empty() { row.peer_urls.first().map_or(&row.id, |url| url) } else { &row.name }
}

fn list<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    names.into_iter().collect::<Vec<_>>().join(", ")
}

/// Returns the number of healthy voters and the number of all voters in `rows`.
fn votes(rows: &[&EtcdRow], etcd: &EtcdView) -> (usize, usize) {
    let voters = rows.iter().filter(|row| !row.learner);
    let healthy = voters.clone().filter(|row| etcd.healthy.contains(&row.name)).count();
    (healthy, voters.count())
}

fn spare((healthy, voters): (usize, usize)) -> isize {
    margin(healthy, voters)
}

/// Returns the reason why the departing members cannot be removed now, if there is one.
fn refuses(etcd: &EtcdView, left: &[&EtcdRow], stay: &[&EtcdRow]) -> Option<String> {
    let names = list(left.iter().map(|row| called(row)));
    if etcd.split() {
        return Some("cannot remove etcd members: two separate clusters are running (split brain)".to_owned());
    }
    if stay.is_empty() {
        return Some(format!(
            "none of the etcd members ({names}) is in the inventory: check that it is the right inventory"
        ));
    }
    if etcd.leader.is_none() {
        return Some(format!("cannot remove {names}: etcd has no leader"));
    }
    let (healthy, voters) = votes(stay, etcd);
    (spare((healthy, voters)) < 0).then(|| {
        format!(
            "cannot remove {names}: only {healthy} of {voters} remaining etcd members are healthy, \
             and quorum requires {}; restore the unhealthy members first",
            majority(voters)
        )
    })
}

/// Parses `name=address,...` into pairs of name and address.
pub(crate) fn members(cluster: &str) -> impl Iterator<Item = (&str, &str)> {
    cluster.split(',').filter_map(|pair| pair.split_once('='))
}

impl EtcdMembers {
    fn planned(&self) -> impl Iterator<Item = (&str, &str)> {
        members(&self.cluster)
    }

    /// Returns whether the member's name or peer URL is in the inventory. An entry that matches
    /// only by URL is replaced when the new member joins.
    fn stays(&self, row: &EtcdRow) -> bool {
        self.planned().any(|(name, peer)| row.name == name || row.peer_urls.iter().any(|url| url == peer))
    }
}

impl Manage for EtcdMembers {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn belongs_to(&mut self, step: &str) {
        step.clone_into(&mut self.name);
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.ca, &self.identity]
    }

    /// Requests nothing, because the `etcd_member` resources already probe the members.
    fn needs(&self, _needs: &mut Needs) {}

    fn want(&self) -> Option<Fields> {
        Some(fields([("members", &list(self.planned().map(|(name, _)| name)))]))
    }

    fn have(&self, _host: &Facts, cluster: &View) -> Have {
        let mut others: Vec<&str> =
            cluster.services.etcd.members.iter().filter(|row| !self.stays(row)).map(called).collect();
        others.sort_unstable();
        let names = self.planned().map(|(name, _)| name).chain(others);
        Have::Fields(fields([("members", &list(names))]))
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        let etcd = &cluster.services.etcd;
        let (stay, left): (Vec<&EtcdRow>, Vec<&EtcdRow>) =
            etcd.members.iter().partition(|row| self.stays(row));
        if left.is_empty() {
            return Change::None;
        }
        if let Some(why) = refuses(etcd, &left, &stay) {
            return Change::Refused(why);
        }
        let Change::Update(mut rows) = change::compare(self.want(), self.have(host, cluster)) else {
            return Change::None;
        };
        let all: Vec<&EtcdRow> = etcd.members.iter().collect();
        let shown = |votes: (usize, usize)| {
            format!("{} of {} healthy, {} may be lost", votes.0, votes.1, spare(votes).max(0))
        };
        let field = |name: &str, from: String, to: String| Field { name: name.to_owned(), from, to };
        rows.push(field("votes", shown(votes(&all, etcd)), shown(votes(&stay, etcd))));
        let ids = left.iter().map(|row| row.id.as_str()).collect::<Vec<_>>().join(" ");
        rows.push(field("removes", String::new(), ids));
        Change::Update(rows)
    }

    fn apply(&self, change: &Change) -> Script {
        Script::new(format!(
            "{login}etcd_remove {ids}\n",
            login = self.root.script(&self.ca, &self.identity, &self.endpoints, &self.endpoints),
            ids = words(change.to("removes").unwrap_or_default().split_whitespace()),
        ))
    }

    fn resolve(&mut self, with: &dyn Resolver) -> Result<(), ResolveError> {
        self.root = RootLogin::resolve(with)?;
        Ok(())
    }
}

impl Retire for EtcdMembers {
    fn removal(&self) -> Removal {
        Removal::Never
    }

    fn takes_members_out(&self) -> bool {
        true
    }
}
