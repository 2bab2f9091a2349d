//! The `etcd_members` resource kind, which removes the etcd members that are no longer in the
//! inventory. The removal is sent to the remaining members, so the removed host need not be
//! reachable.

use serde::{Deserialize, Serialize};

use crate::base::quorum::{majority, margin};
use crate::base::shell::words;
use crate::component::etcd::login::RootLogin;
use crate::facts::services::etcd::{EtcdRow, EtcdView};
use crate::facts::{Facts, Needs, View};
use crate::playbook::resource::change::{self, ActualState, Change, FieldChange, Fields, fields};
use crate::playbook::resource::{Removable, RemovalPolicy, ResolveError, Resolver, ResourceKind, Script};
use crate::report::text::pluralize;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdMembers {
    #[serde(default)]
    pub name: String,
    /// All members in the inventory, as `name=peer,...`.
    pub cluster: String,
    /// The client URLs of all members in the inventory, separated by spaces.
    pub endpoints: String,
    pub ca: String,
    /// The path of the client certificate and key, without the extension.
    pub identity: String,
    #[serde(skip)]
    pub root: RootLogin,
}

/// Returns a member's name, or its peer URL or id if it has never started and so has no name.
fn display_name(row: &EtcdRow) -> &str {
    if row.name.is_empty() { row.peer_urls.first().map_or(&row.id, |url| url) } else { &row.name }
}

fn comma_list<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    names.into_iter().collect::<Vec<_>>().join(", ")
}

/// Returns the number of healthy voters and the number of all voters in `rows`.
fn count_votes(rows: &[&EtcdRow], etcd: &EtcdView) -> (usize, usize) {
    let voters = rows.iter().filter(|row| !row.is_learner);
    let healthy = voters.clone().filter(|row| etcd.healthy.contains(&row.name)).count();
    (healthy, voters.count())
}

/// Returns the reason why the departing members cannot be removed now, if there is one.
fn removal_refusal(etcd: &EtcdView, departing: &[&EtcdRow], remaining: &[&EtcdRow]) -> Option<String> {
    let names = comma_list(departing.iter().map(|row| display_name(row)));
    if etcd.has_split_brain() {
        return Some(
            "cannot remove etcd members: two separate clusters are running (split brain)".to_owned(),
        );
    }
    if remaining.is_empty() {
        return Some(format!(
            "none of the etcd members ({names}) is in the inventory: check that it is the right inventory"
        ));
    }
    if etcd.leader.is_none() {
        return Some(format!("cannot remove {names}: etcd has no leader"));
    }
    let (healthy, voters) = count_votes(remaining, etcd);
    (margin(healthy, voters) < 0).then(|| {
        format!(
            "cannot remove {names}: only {healthy} of {voters} remaining etcd members are healthy, \
             and quorum requires {}; restore the unhealthy members first",
            majority(voters)
        )
    })
}

/// Parses `name=address,...` into pairs of name and address.
pub(crate) fn parse_members(cluster: &str) -> impl Iterator<Item = (&str, &str)> {
    cluster.split(',').filter_map(|pair| pair.split_once('='))
}

impl EtcdMembers {
    fn planned(&self) -> impl Iterator<Item = (&str, &str)> {
        parse_members(&self.cluster)
    }

    /// Returns whether the member's name or peer URL is in the inventory. An entry that matches
    /// only by URL is replaced when the new member joins.
    fn is_planned(&self, row: &EtcdRow) -> bool {
        self.planned().any(|(name, peer)| row.name == name || row.peer_urls.iter().any(|url| url == peer))
    }
}

impl ResourceKind for EtcdMembers {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn set_step_name(&mut self, step: &str) {
        step.clone_into(&mut self.name);
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.ca, &self.identity]
    }

    /// Requests no facts, because the `etcd_member` resources already probe the members.
    fn add_needs(&self, _needs: &mut Needs) {}

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("members", &comma_list(self.planned().map(|(name, _)| name)))]))
    }

    fn actual_state(&self, _host: &Facts, cluster: &View) -> ActualState {
        let unplanned = cluster.services.etcd.members.iter().filter(|row| !self.is_planned(row));
        let mut others: Vec<&str> = unplanned.map(display_name).collect();
        others.sort_unstable();
        let names = self.planned().map(|(name, _)| name).chain(others);
        ActualState::Fields(fields([("members", &comma_list(names))]))
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        let etcd = &cluster.services.etcd;
        let (remaining, departing): (Vec<&EtcdRow>, Vec<&EtcdRow>) =
            etcd.members.iter().partition(|row| self.is_planned(row));
        if departing.is_empty() {
            return Change::None;
        }
        if let Some(reason) = removal_refusal(etcd, &departing, &remaining) {
            return Change::Refused(reason);
        }
        let Change::Update(mut rows) =
            change::compare(self.desired_state(), self.actual_state(host, cluster))
        else {
            return Change::None;
        };
        let all: Vec<&EtcdRow> = etcd.members.iter().collect();
        let describe = |(healthy, voters): (usize, usize)| {
            let failures = pluralize(margin(healthy, voters).max(0).cast_unsigned(), "member failure");
            format!("{healthy} of {voters} healthy, {failures} tolerated")
        };
        let (from, to) = (describe(count_votes(&all, etcd)), describe(count_votes(&remaining, etcd)));
        rows.push(FieldChange { name: "votes".to_owned(), from, to });
        let ids = departing.iter().map(|row| row.id.as_str()).collect::<Vec<_>>().join(" ");
        rows.push(FieldChange::new("removes", ids));
        Change::Update(rows)
    }

    fn apply_script(&self, change: &Change) -> Script {
        Script::new(format!(
            "{login}etcd_remove {ids}\n",
            login = self.root.script(&self.ca, &self.identity, &self.endpoints, &self.endpoints),
            ids = words(change.new_value("removes").unwrap_or_default().split_whitespace()),
        ))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        self.root = RootLogin::resolve(resolver)?;
        Ok(())
    }
}

impl Removable for EtcdMembers {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::Never
    }

    fn evicts_members(&self) -> bool {
        true
    }
}
