//! The identifier by which playbooks and ledgers refer to a group. `registry::groups` defines its values.

use std::cmp::Ordering;
use std::fmt;
use std::ops::Deref;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::Group;
use crate::facts::View;

/// Identifies one group of the cluster, and dereferences to its [`Group`] implementation.
#[derive(Clone, Copy)]
pub struct GroupId(&'static dyn Group);

impl GroupId {
    pub(crate) const fn new(group: &'static dyn Group) -> Self {
        Self(group)
    }

    /// Returns the hosts that run the leader of a client-facing group. Clients immediately notice
    /// an outage of these hosts.
    pub fn client_facing_leaders(view: &View) -> Vec<String> {
        let client_facing = Self::ALL.into_iter().filter(|group| group.is_client_facing());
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
        let index = |group: &Self| Self::ALL.iter().position(|other_group| other_group == group);
        index(self).cmp(&index(other))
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
        let name = String::deserialize(deserializer)?;
        let known = || Self::ALL.map(|group| group.name()).join("`, `");
        let found = Self::ALL.into_iter().find(|group| group.name() == name);
        found.ok_or_else(|| {
            de::Error::custom(format!("unknown variant `{name}`, expected one of `{}`", known()))
        })
    }
}
