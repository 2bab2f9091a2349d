//! The combined results of probing all hosts, and the merging of newer results into them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use super::Unreachable;
use crate::base::format_version::NewerFormat;
use crate::facts::{Facts, View};
use crate::plan::ledger::{Ledger, LedgerHeader, VERSION};
use crate::plan::renames::Renames;

/// The facts of all reachable hosts and the cluster view derived from them.
#[derive(Debug, Default)]
pub struct ObservedState {
    pub facts: BTreeMap<String, Facts>,
    /// The hosts that are excluded from the run, each with the reason.
    pub unreachable: BTreeMap<String, Unreachable>,
    pub view: View,
    /// The mapping from former resource names to current ones, for reading older ledgers.
    pub renames: Renames,
    /// The hosts that did not respond to the most recent probe.
    unresponsive: BTreeSet<String>,
    /// The parsed ledgers, by host. They are parsed on demand because a run without changes needs
    /// none of them.
    ledger_cache: BTreeMap<String, OnceLock<Option<Ledger>>>,
    head_cache: BTreeMap<String, OnceLock<Option<LedgerHeader>>>,
}

impl ObservedState {
    /// Returns whether the ledger of `host` has the resource `id`.
    pub(crate) fn is_applied(&self, host: &str, id: &str) -> bool {
        self.ledger(host).is_some_and(|ledger| ledger.has_resource(id))
    }

    pub fn new(facts: BTreeMap<String, Facts>, unreachable: BTreeMap<String, Unreachable>, now: u64) -> Self {
        let mut observed = Self { facts, unreachable, ..Self::default() };
        observed.update(BTreeMap::new(), now);
        observed
    }

    /// Returns the ledger of `host`, which records what was applied there.
    pub fn ledger(&self, host: &str) -> Option<&Ledger> {
        let facts = self.facts.get(host)?;
        self.ledger_cache.get(host)?.get_or_init(|| self.read_ledger(facts)).as_ref()
    }

    /// Parses a host's ledger and translates it to current names.
    pub fn read_ledger(&self, facts: &Facts) -> Option<Ledger> {
        Ledger::from_facts(facts).map(|ledger| self.renames.upgrade_ledger(ledger))
    }

    /// Returns the ledger of each reachable host. Ledgers are large, so the iterator parses them
    /// one at a time and does not cache them.
    pub fn ledgers(&self) -> impl Iterator<Item = (&str, Ledger)> {
        self.facts.iter().filter_map(|(host, facts)| Some((&**host, self.read_ledger(facts)?)))
    }

    /// Returns the header of each host's ledger, which is much cheaper to parse than the whole
    /// ledger.
    pub fn ledger_heads(&self) -> impl Iterator<Item = (&str, &LedgerHeader)> {
        self.facts.iter().filter_map(|(host, facts)| {
            Some((
                &**host,
                self.head_cache.get(host)?.get_or_init(|| LedgerHeader::from_facts(facts)).as_ref()?,
            ))
        })
    }

    /// Fails if a later release wrote the ledger of any host. Without its ledger, a host would
    /// look new, and the next apply would forget which resources hacluster owns there.
    pub fn check_ledger_formats(&self) -> Result<(), NewerFormat> {
        self.ledger_heads().try_for_each(|(host, head)| {
            NewerFormat::check(format_args!("the ledger on {host}"), head.version, VERSION)
        })
    }

    /// Records that `hosts` have become unreachable and discards their facts.
    pub fn mark_unreachable(&mut self, hosts: BTreeMap<String, Unreachable>) {
        self.facts.retain(|host, _| !hosts.contains_key(host));
        self.unreachable.extend(hosts);
    }

    /// Merges newer facts and records which hosts did not respond. The member state of those hosts
    /// is discarded, except for whether each member holds data.
    pub fn refresh(
        &mut self,
        newer: BTreeMap<String, Facts>,
        failed: &BTreeMap<String, Unreachable>,
        now: u64,
    ) {
        self.unresponsive.extend(failed.keys().cloned());
        for (_, facts) in self.facts.iter_mut().filter(|(host, _)| failed.contains_key(*host)) {
            facts.services.clear_member_state();
        }
        self.update(newer, now);
    }

    /// Merges newer facts for some hosts and rebuilds the cluster view.
    pub fn update(&mut self, newer: BTreeMap<String, Facts>, now: u64) {
        for (host, facts) in newer {
            self.unresponsive.remove(&host);
            self.ledger_cache.remove(&host);
            self.head_cache.remove(&host);
            self.facts.entry(host).or_default().merge(facts);
        }
        for host in self.facts.keys() {
            self.ledger_cache.entry(host.clone()).or_default();
            self.head_cache.entry(host.clone()).or_default();
        }
        let unreachable = self.unreachable.keys().chain(&self.unresponsive).cloned().collect();
        self.view = View::from_facts(&self.facts, unreachable, now);
    }
}
