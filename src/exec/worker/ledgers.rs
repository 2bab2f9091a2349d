//! The ledger writes and the final phase of a run.
//!
//! Ownership is written before a run's first change. After the last change, the worker resolves pending
//! rollbacks, probes the hosts again and writes the applied state.

use std::collections::{BTreeMap, BTreeSet};

use data_encoding::HEXLOWER;
use futures_util::future::join_all;

use super::{Worker, describe_difference};
use crate::base::shell::quote;
use crate::exec::error::ApplyError;
use crate::exec::event::Event;
use crate::exec::gather::{probe_all, with_more_time};
use crate::exec::journal::JournalRecord;
use crate::exec::mutex::lock;
use crate::exec::summary::{RunSummary, now};
use crate::facts::{HOST_STATE_DIR, LEDGER_FILE, LEDGER_KEY_FILE};
use crate::plan::ledger::{Ledger, LedgerHeader, OwnedResource, VERSION};
use crate::plan::{Assessment, Plan};
use crate::playbook::resource::{Change, Kind, PRELUDE};
use crate::transport::Prober;

/// The time limit for writing a ledger, which is only a few kilobytes.
const WRITE_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(30);

impl Worker<'_> {
    /// Records, before the first change, the resources that the run will create and the generation
    /// of the secrets it uses. Both are then known even if the run is interrupted.
    pub(crate) async fn claim_resources(&self, deferred: &BTreeMap<usize, String>) {
        let assessments: Vec<Assessment> =
            lock(&self.assessments).values().filter(|a| !deferred.contains_key(&a.index)).cloned().collect();
        let ledgers = self.changed_ledgers(|host, ledger| {
            for assessment in
                assessments.iter().filter(|a| self.belongs_in_ledger(host, a) && a.change.needs_work())
            {
                if !ledger.owned.contains_key(&*assessment.id)
                    && let Some(owned) = self.ownership_entry(assessment)
                {
                    ledger.owned.insert(assessment.id.to_string(), owned);
                }
            }
        });
        self.store_ledgers(ledgers).await;
    }

    /// Records the converged resources after the last change, and drops the entries of resources
    /// that are no longer managed.
    pub(crate) async fn write_ledgers(&self, plan: &Plan) {
        let ledgers = self.changed_ledgers(|host, ledger| {
            let mut is_converged = true;
            for assessment in plan.assessments.iter().filter(|a| self.belongs_in_ledger(host, a)) {
                if assessment.change.is_none() && !matches!(assessment.kind, Kind::Gone(_)) {
                    self.record_converged(ledger, assessment);
                }
                is_converged &= !assessment.change.needs_work();
            }
            if ledger.cluster == self.cluster {
                let retained = self.retained_ids(host, plan);
                ledger.resources.retain(|id, _| retained.contains(id.as_str()));
                ledger.owned.retain(|id, _| retained.contains(id.as_str()));
            }
            if is_converged {
                ledger.inventory.clone_from(&self.inventory);
                ledger.stores.clear();
            }
            ledger.stores.extend(self.stores.get(host).into_iter().flatten().cloned());
        });
        self.store_ledgers(ledgers).await;
    }

    /// Returns whether the resource is recorded in the ledger of `host`. A run-once resource is
    /// recorded on every host where it may run, because the leader can change.
    fn belongs_in_ledger(&self, host: &str, assessment: &Assessment) -> bool {
        let resource = &self.planner.resources[assessment.index];
        let may_run_here = || resource.once.is_some() && resource.hosts.iter().any(|other| other == host);
        assessment.host == host || may_run_here()
    }

    fn ownership_entry(&self, assessment: &Assessment) -> Option<OwnedResource> {
        let resource = &self.planner.resources[assessment.index];
        OwnedResource::new(resource, &assessment.change, assessment.have.as_ref())
    }

    fn record_converged(&self, ledger: &mut Ledger, assessment: &Assessment) {
        let want = assessment.desired_fields();
        ledger.resources.insert(assessment.id.to_string(), ledger.protect_hashes(&want));
        if let Some(newer) = self.ownership_entry(assessment) {
            let known = ledger.owned.get(&*assessment.id);
            let owned = known.map_or(newer.clone(), |known| known.updated_from(newer));
            ledger.owned.insert(assessment.id.to_string(), owned);
        }
    }

    /// Returns the ids that stay in the ledger: configured resources, and orphaned resources that
    /// still exist.
    fn retained_ids<'a>(&'a self, host: &str, plan: &'a Plan) -> BTreeSet<&'a str> {
        let configured = self.planner.resources.iter().filter(|r| !matches!(r.kind, Kind::Gone(_)));
        let existing = plan.assessments.iter().filter(|a| {
            self.belongs_in_ledger(host, a) && a.have.is_some() && !matches!(a.change, Change::Forget(_))
        });
        configured.map(|r| r.id.as_str()).chain(existing.map(|a| a.id.as_str())).collect()
    }

    /// Applies `change` to the ledger of each selected host, and returns the ledgers that now
    /// differ from the stored ones.
    fn changed_ledgers(&self, change: impl Fn(&str, &mut Ledger)) -> BTreeMap<String, Ledger> {
        let observed = lock(&self.observed);
        let mut ledgers = BTreeMap::new();
        for (host, facts) in &observed.facts {
            if self.selected_hosts.as_ref().is_some_and(|touched| !touched.contains(host)) {
                continue;
            }
            let old = Ledger::from_facts(facts);
            // A newer hacluster release may have written the ledger between planning and locking.
            if old.is_none() && LedgerHeader::from_facts(facts).is_some_and(|head| head.version > VERSION) {
                continue;
            }
            let upgraded = old.clone().map(|old| observed.renames.upgrade_ledger(old));
            let mut ledger = upgraded.unwrap_or_else(|| Ledger::new(&self.cluster, String::new()));
            ledger.version = VERSION;
            if ledger.salt.is_empty() {
                ledger.salt = HEXLOWER.encode(&rand::random::<[u8; 16]>());
            }
            change(host, &mut ledger);
            if ledger == Ledger::new(&ledger.cluster, ledger.salt.clone()) {
                continue;
            }
            // This run's secrets are at least as new as the host's, because a run with older
            // secrets is refused.
            let current_generation = self.planner.secrets.and_then(|secrets| secrets.generation());
            ledger.secrets = current_generation.map(str::to_owned).or(ledger.secrets);
            ledger.applied.clone_from(&self.applied);
            if old.as_ref() != Some(&ledger) {
                ledgers.insert(host.clone(), ledger);
            }
        }
        ledgers
    }

    /// Writes the ledgers to their hosts.
    async fn store_ledgers(&self, ledgers: BTreeMap<String, Ledger>) {
        join_all(ledgers.iter().map(|(host, ledger)| self.store_ledger(host, ledger))).await;
    }

    async fn store_ledger(&self, host: &str, ledger: &Ledger) {
        let Some(connection) = self.connections.get(host) else { return };
        // A ledger is written only on hosts that this run has locked.
        let Some(fence) = self.lock.fences.get(host) else { return };
        let script = write_ledger_script(&self.run, *fence, ledger);
        let why = match connection.run(&script, WRITE_TIMEOUT, None).await {
            Ok(output) if output.success() => return,
            Ok(output) => output.redacted_error_text(),
            Err(error) => error.to_string(),
        };
        let text = format!("{host}: cannot write the ledger: {why}");
        self.sink.event(Event::Note { text });
    }

    /// Probes the hosts that `should_probe` selects, and plans with the new facts.
    async fn probe_and_plan(
        &self,
        summary: &mut RunSummary,
        probers: &BTreeMap<String, Prober>,
        should_probe: impl Fn(&str) -> bool,
    ) -> Result<Plan, ApplyError> {
        let mut needs = crate::playbook::expand::needs(self.planner.resources);
        needs.retain(|host, _| should_probe(host));
        let gathered = probe_all(probers, &needs, &*self.sink).await;
        let mut observed = lock(&self.observed);
        let is_selected = |host: &String| self.selection.affects_host(host, self.planner.resources);
        summary.unreachable |= gathered.failed.keys().any(is_selected);
        observed.mark_unreachable(gathered.failed);
        observed.update(gathered.ok, now());
        Ok(self.planner.plan(&observed)?)
    }

    /// Plans again after the last change. A host with an unreadable resource is probed again with more time,
    /// because a query can time out while the changed services are starting.
    async fn final_plan(&self, summary: &mut RunSummary) -> Result<Plan, ApplyError> {
        let probers = self.connections.probers();
        let plan =
            self.probe_and_plan(summary, &probers, |host| !self.freshness.has_fresh_probe(host)).await?;
        let unreadable =
            plan.changes().filter(|a| matches!(a.change, Change::Unreadable(_)) && !summary.explains(&a.id));
        let hosts: BTreeSet<String> = unreadable.map(|a| a.host.to_string()).collect();
        if hosts.is_empty() || summary.interrupted {
            return Ok(plan);
        }
        self.probe_and_plan(summary, &with_more_time(&probers), |host| hosts.contains(host)).await
    }

    /// Finishes the run. A new plan should now be empty, so any unexplained difference is reported
    /// in the summary.
    pub(crate) async fn finish(self, summary: &mut RunSummary) -> Result<(), ApplyError> {
        self.resolve_unverified_changes().await;
        self.roll_back_pending_changes().await;
        let plan = self.final_plan(summary).await?;
        let remaining: Vec<_> = plan.changes().map(|a| (a.index, a.host.to_string())).collect();
        self.count_rollbacks_as_failed(&remaining, summary);
        let is_reported = |id: &str| summary.explains(id);
        // A pending restart is expected if the change that causes it was not applied.
        let follows_reported =
            |a: &&Assessment| a.pending_action().and_then(|pending| pending.after).is_some_and(is_reported);
        let differing =
            plan.changes().filter(|a| a.change.needs_work() && !matches!(a.change, Change::Late(_)));
        let differing = differing.filter(|a| !follows_reported(a) && !is_reported(&a.id));
        let (unreadable, unconverged): (Vec<_>, Vec<_>) =
            differing.partition(|a| matches!(a.change, Change::Unreadable(_)));
        let unreadable: Vec<_> = unreadable.into_iter().map(unreadable_entry).collect();
        if !unreadable.is_empty() {
            summary.unreachable = true;
            let text =
                "some resources could not be read; if their node is slow, raise `probe_timeout` in [ssh]";
            self.sink.event(Event::Note { text: text.to_owned() });
        }
        for assessment in unconverged.into_iter().filter(|_| !summary.interrupted) {
            let text =
                format!("{} differs after the run: {}", assessment.id, describe_difference(assessment));
            self.sink.event(Event::Note { text });
            summary.unconverged.push(assessment.id.to_string());
        }
        summary.deferred.extend(unreadable);
        self.write_ledgers(&plan).await;
        self.record(&JournalRecord::RunEnded { time: now() });
        Ok(())
    }
}

/// Returns the script that writes `ledger` if the fencing token is still current.
///
/// The ledger's key is stored in a separate file. The script deletes all backup copies of the
/// ledger, because copies in the older format contain the key. It also deletes the hash cache of
/// earlier releases.
pub(crate) fn write_ledger_script(run: &str, fence: u64, ledger: &Ledger) -> String {
    let text = serde_json::to_string(ledger).unwrap_or_default();
    format!(
        "HAC_RUN={}\n{PRELUDE}\n{}hac_write_ledger {HOST_STATE_DIR}/{LEDGER_FILE} {LEDGER_KEY_FILE} {fence} {} {}\n",
        quote(run),
        include_str!("write_ledger.sh"),
        quote(&ledger.salt),
        quote(&text)
    )
}

/// Returns the id and deferral reason for a resource that could not be probed. The resource's state
/// is unknown, so its step does not count as failed.
fn unreadable_entry(assessment: &Assessment) -> (String, String) {
    let why = assessment.change.blocked_reason().unwrap_or_default();
    (assessment.id.to_string(), format!("could not be read after the run: {why}"))
}
