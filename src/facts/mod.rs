//! Owns what is true on one host, as typed values read from one probe.
//! Must not know resources, nor how a probe's text travels.

mod holder;
mod host;
mod identity;
mod lan;
mod lines;
mod needs;
mod ownership;
mod parse;
mod probe;
mod question;
mod rows;
mod view;

use std::collections::BTreeMap;

use arcstr::ArcStr;

pub use holder::{Holder, Running};
pub use host::{LARGEST_SHOWN, LEDGER, LEDGER_KEY, STATE};
pub use identity::{Disk, Identity, Interface};
pub use lan::{LanFact, LanNeeds, VrrpRouter};
pub use needs::{Needs, Trusted};
pub use parse::{ParseError, parse};
pub use probe::{probe_body, probe_program};
pub use rows::{PackageFact, PathFact, PathType, UnitFact, UserFact};
pub use view::View;

pub(crate) use crate::reading::missing;
pub use crate::reading::{Fact, Health, Known, Tally};

use crate::component::services::ServiceFacts;
use crate::compressed::Compressed;
use crate::shared::Shared;

/// Everything one probe told about one host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Facts {
    pub identity: Identity,
    /// Hosts of one role mostly have them alike.
    pub paths: Shared<BTreeMap<String, Fact<PathFact>>>,
    /// SHA-256 of regular files, lower-case hex.
    pub hashes: BTreeMap<ArcStr, Fact<String>>,
    pub contents: BTreeMap<String, Fact<String>>,
    pub packages: BTreeMap<String, Fact<PackageFact>>,
    pub units: BTreeMap<String, Fact<UnitFact>>,
    pub users: BTreeMap<String, Fact<UserFact>>,
    /// Members of each group asked for.
    pub groups: BTreeMap<String, Fact<Vec<String>>>,
    pub sysctls: BTreeMap<String, Fact<String>>,
    /// Exit status of each guard, by its text; of `timeout` where time ran out.
    pub checks: BTreeMap<String, Fact<i32>>,
    /// What services answered, by the question.
    pub asks: BTreeMap<String, Fact<String>>,
    /// When each file or folder changed last, and which file in it did: seconds
    /// since 1970, by the host's clock.
    pub changed: BTreeMap<String, Fact<(u64, String)>>,
    /// SHA-256 of the public key that belongs to a private key file.
    pub public_keys: BTreeMap<String, Fact<String>>,
    /// Names in each directory asked for, a line each.
    pub entries: BTreeMap<String, Fact<String>>,
    /// All packages that would go with each one asked for, itself among them.
    pub removals: BTreeMap<String, Fact<Vec<String>>>,
    /// Whether a file is as its package brought it.
    pub shipped: BTreeMap<String, Fact<bool>>,
    /// Units that owe a `restart` or `reload`.
    pub debts: BTreeMap<String, String>,
    /// The ledger's text, as found, and its key.
    pub ledger: Option<Compressed>,
    /// What its services said.
    pub services: ServiceFacts,
    /// Who else is on its network.
    pub lan: Option<Fact<LanFact>>,
    /// The probe ran in a mount namespace that was read-only.
    pub protected: bool,
}

impl Facts {
    /// Gives up its own copy of the paths where another host has them alike.
    pub fn share<'a>(&mut self, mut others: impl Iterator<Item = &'a Self> + Clone) {
        self.paths.share(others.clone().map(|other| &other.paths));
        if let Some(alike) = others.find(|other| other.hashes.keys().eq(self.hashes.keys())) {
            let own = std::mem::take(&mut self.hashes).into_values();
            self.hashes = alike.hashes.keys().cloned().zip(own).collect();
        }
    }

    /// Takes over every reading of `newer`; what it did not ask stays.
    pub fn merge(&mut self, newer: Self) {
        self.identity = newer.identity;
        self.paths.extend(BTreeMap::clone(&newer.paths));
        self.hashes.extend(newer.hashes);
        self.contents.extend(newer.contents);
        self.packages.extend(newer.packages);
        self.units.extend(newer.units);
        self.users.extend(newer.users);
        self.groups.extend(newer.groups);
        self.sysctls.extend(newer.sysctls);
        self.checks.extend(newer.checks);
        self.asks.extend(newer.asks);
        self.changed.extend(newer.changed);
        self.public_keys.extend(newer.public_keys);
        self.entries.extend(newer.entries);
        self.removals.extend(newer.removals);
        self.shipped.extend(newer.shipped);
        self.debts = newer.debts;
        self.ledger = newer.ledger;
        self.services.merge(newer.services);
        if newer.lan.is_some() {
            self.lan = newer.lan;
        }
        self.protected = newer.protected;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_share_the_paths_and_keep_their_own_hashes() {
        let host = |path: &str, hash: &str| Facts {
            hashes: [(path.into(), Fact::Present(hash.to_owned()))].into(),
            ..Facts::default()
        };
        let (others, mut own) = ([host("/a", "1"), host("/b", "2")], host("/b", "3"));
        own.share(others.iter());
        assert_eq!(own, host("/b", "3"));
        assert!(own.hashes.keys().zip(others[1].hashes.keys()).all(|(a, b)| ArcStr::ptr_eq(a, b)));
    }
}
