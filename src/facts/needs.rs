//! Owns the list of what one probe must ask of one host.
//! Must not know why a thing is asked.

use std::collections::{BTreeMap, BTreeSet};

use super::lan::LanNeeds;
use crate::component::services::ServiceNeeds;
use crate::secret::Secret;
use crate::shared::Shared;

/// Which files keep the hash that `apply` noted, while their inode, size and times hold.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Trusted {
    /// Every file is read.
    Nothing,
    /// They are large, and their notes outlive a boot.
    #[default]
    Downloads,
    /// Also the files of `file` steps. Never where something is decided.
    All,
}

/// What to ask. Sets, so that two resources that need one fact ask it once.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Needs {
    /// Hosts of one role mostly have these two alike.
    pub paths: Shared<BTreeSet<String>>,
    pub hashes: Shared<BTreeSet<String>>,
    pub trusted: Trusted,
    pub contents: BTreeSet<String>,
    pub packages: BTreeSet<String>,
    pub units: BTreeSet<String>,
    pub users: BTreeSet<String>,
    pub groups: BTreeSet<String>,
    pub sysctls: BTreeSet<String>,
    /// Free-text guards, run as `sh -c`.
    pub checks: BTreeSet<String>,
    /// The same, run where they can change nothing; whether the No of one that
    /// misses what it may have needed counts.
    pub confined: BTreeMap<String, bool>,
    /// Questions to services: what they use.
    pub asks: BTreeSet<String>,
    /// What some of them read, by the question.
    pub fed: BTreeMap<String, Secret>,
    /// Files and folders of which is asked when they changed last.
    pub changed: BTreeSet<String>,
    /// Private key files whose public half is asked.
    pub public_keys: BTreeSet<String>,
    /// Directories whose names are asked.
    pub entries: BTreeSet<String>,
    /// Packages of which is asked what would go with them.
    pub removals: BTreeSet<String>,
    /// Files of which is asked whether they are as a package brought them.
    pub shipped: BTreeSet<String>,
    /// What its services are asked.
    pub services: ServiceNeeds,
    /// Who else is on its network. It takes seconds.
    pub lan: Option<LanNeeds>,
}

impl Needs {
    pub fn path(&mut self, path: &str) {
        self.paths.insert(path.to_owned());
    }

    pub fn file(&mut self, path: &str) {
        self.path(path);
        self.hashes.insert(path.to_owned());
    }

    /// A question that reads a text. No process shows it among its words.
    pub fn feed(&mut self, question: String, text: Secret) {
        self.asks.insert(question.clone());
        self.fed.insert(question, text);
    }

    /// No answer can depend on another host: no service is asked, and no free text runs.
    pub fn is_local(&self) -> bool {
        let free = self.checks.len() + self.confined.len() + self.asks.len();
        free == 0 && self.services == ServiceNeeds::default() && self.lan.is_none()
    }

    /// Only what tells how groups and their members are.
    #[must_use]
    pub fn of_groups(self) -> Self {
        Self { services: self.services.of_groups(), ..Self::default() }
    }
}
