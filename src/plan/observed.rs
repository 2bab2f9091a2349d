//! Owns what all probes brought, and how newer readings are taken over.
//! Must not know resources.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use super::Unreachable;
use crate::facts::{Facts, View};
use crate::ledger::{Head, Ledger};
use crate::renames::Renames;

/// What the probes brought.
#[derive(Debug, Default)]
pub struct Observed {
    pub facts: BTreeMap<String, Facts>,
    /// Hosts that take no part, and why.
    pub unreachable: BTreeMap<String, Unreachable>,
    pub view: View,
    /// Translates ledgers that were written before a rename.
    pub renames: Renames,
    /// Hosts that did not answer when they were asked last.
    quiet: BTreeSet<String>,
    /// Those ledgers that somebody asked for: where nothing is to be done, nobody does.
    read: BTreeMap<String, OnceLock<Option<Ledger>>>,
    heads: BTreeMap<String, OnceLock<Option<Head>>>,
}

impl Observed {
    pub fn new(facts: BTreeMap<String, Facts>, unreachable: BTreeMap<String, Unreachable>, now: u64) -> Self {
        let mut observed = Self { facts, unreachable, ..Self::default() };
        observed.update(BTreeMap::new(), now);
        observed
    }

    /// What a host says was applied there.
    pub fn ledger(&self, host: &str) -> Option<&Ledger> {
        let facts = self.facts.get(host)?;
        self.read.get(host)?.get_or_init(|| self.read_ledger(facts)).as_ref()
    }

    /// Parses a host's ledger and translates it to current names.
    pub fn read_ledger(&self, facts: &Facts) -> Option<Ledger> {
        Ledger::of(facts).map(|ledger| self.renames.upgrade_ledger(ledger))
    }

    /// The same of each host that answers. They are large: one is read when it is its turn,
    /// and none is kept.
    pub fn ledgers(&self) -> impl Iterator<Item = (&str, Ledger)> {
        self.facts.iter().filter_map(|(host, facts)| Some((&**host, self.read_ledger(facts)?)))
    }

    /// What is asked of every ledger.
    pub fn heads(&self) -> impl Iterator<Item = (&str, &Head)> {
        self.facts.iter().filter_map(|(host, facts)| {
            Some((&**host, self.heads.get(host)?.get_or_init(|| Head::of(facts)).as_ref()?))
        })
    }

    /// Takes over that some hosts do not answer any more.
    pub fn lose(&mut self, hosts: BTreeMap<String, Unreachable>) {
        self.facts.retain(|host, _| !hosts.contains_key(host));
        self.unreachable.extend(hosts);
    }

    /// Takes over newer readings, and that some hosts gave none: what their
    /// members said before counts no more, only that they hold data.
    pub fn renew(
        &mut self,
        newer: BTreeMap<String, Facts>,
        silent: &BTreeMap<String, Unreachable>,
        now: u64,
    ) {
        self.quiet.extend(silent.keys().cloned());
        for (_, facts) in self.facts.iter_mut().filter(|(host, _)| silent.contains_key(*host)) {
            facts.services.forget_members();
        }
        self.update(newer, now);
    }

    /// Takes over newer readings of some hosts.
    pub fn update(&mut self, newer: BTreeMap<String, Facts>, now: u64) {
        for (host, facts) in newer {
            self.quiet.remove(&host);
            self.read.remove(&host);
            self.heads.remove(&host);
            self.facts.entry(host).or_default().merge(facts);
        }
        for host in self.facts.keys() {
            self.read.entry(host.clone()).or_default();
            self.heads.entry(host.clone()).or_default();
        }
        let silent = self.unreachable.keys().chain(&self.quiet).cloned().collect();
        self.view = View::fold(&self.facts, silent, now);
    }
}
