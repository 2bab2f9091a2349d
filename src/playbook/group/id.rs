//! The identifier by which playbooks and ledgers refer to a group.

use std::cmp::Ordering;
use std::fmt;
use std::ops::Deref;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Group;
use super::declared::DeclaredGroup;
use crate::base::registry::Registry;
use crate::facts::View;

/// The groups that components implement, each listed after the groups that it depends on.
pub(crate) static BUILT_IN_GROUPS: Registry<[GroupId]> = Registry::new();

/// Identifies one group of the cluster, and dereferences to its [`Group`] implementation.
#[derive(Clone, Copy)]
pub struct GroupId(&'static dyn Group);

impl GroupId {
    pub(crate) const fn new(group: &'static dyn Group) -> Self {
        Self(group)
    }

    pub fn built_in() -> &'static [Self] {
        &BUILT_IN_GROUPS
    }

    /// Returns the built-in group of this name, or else the group that a playbook declares.
    pub fn named(name: &str) -> Self {
        let built_in = BUILT_IN_GROUPS.iter().copied().find(|group| group.name() == name);
        built_in.unwrap_or_else(|| Self(DeclaredGroup::intern(name)))
    }

    /// Returns the declared groups that have a probed member.
    pub fn declared(view: &View) -> Vec<Self> {
        view.services.declared.keys().map(|name| Self::named(name)).collect()
    }

    /// Returns the built-in groups, followed by the declared groups that have a probed member.
    pub fn all(view: &View) -> Vec<Self> {
        BUILT_IN_GROUPS.iter().copied().chain(Self::declared(view)).collect()
    }

    pub fn is_built_in(self) -> bool {
        BUILT_IN_GROUPS.contains(&self)
    }

    /// Returns the independent group of the members that have this `partition`.
    #[must_use]
    pub fn partition(self, label: &str) -> Self {
        Self::named(&format!("{}@{label}", self.name()))
    }

    /// Returns the name of the group without the label of its partition.
    pub fn service_name(self) -> &'static str {
        self.name().split_once('@').map_or(self.name(), |(service, _)| service)
    }

    /// Returns whether the group is one of several independent groups of a service.
    pub fn is_partition(self) -> bool {
        self.name().contains('@')
    }

    /// Returns the hosts that run the leader of a client-facing group. Clients immediately notice
    /// an outage of these hosts.
    pub fn client_facing_leaders(view: &View) -> Vec<String> {
        let client_facing = BUILT_IN_GROUPS.iter().copied().filter(|group| group.is_client_facing());
        client_facing.filter_map(|group| group.leader_host(view)).collect()
    }
}

impl Deref for GroupId {
    type Target = dyn Group;

    fn deref(&self) -> &Self::Target {
        self.0
    }
}

impl PartialEq for GroupId {
    fn eq(&self, other: &Self) -> bool {
        self.name() == other.name()
    }
}

impl Eq for GroupId {}

impl Ord for GroupId {
    fn cmp(&self, other: &Self) -> Ordering {
        let index = |group: &Self| BUILT_IN_GROUPS.iter().position(|other_group| other_group == group);
        let key = |group: &Self| (index(group).unwrap_or(usize::MAX), group.name());
        key(self).cmp(&key(other))
    }
}

impl PartialOrd for GroupId {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Debug for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Serialize for GroupId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for GroupId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(|name| Self::named(&name))
    }
}
