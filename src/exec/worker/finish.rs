//! The final phase of a run: resolves pending rollbacks, probes the hosts again and writes the
//! ledgers.

use super::Worker;
use crate::exec::error::ApplyError;
use crate::exec::gather::probe_all;
use crate::exec::journal::JournalRecord;
use crate::exec::mutex::lock;
use crate::exec::summary::{RunSummary, now};
use crate::plan::{Assessment, CURRENT_AFTER_PREFIX};
use crate::resource::Change;

impl Worker<'_> {
    /// Finishes the run. A new plan should now be empty, so any unexplained difference is reported
    /// in the summary.
    pub(crate) async fn finish(self, summary: &mut RunSummary) -> Result<(), ApplyError> {
        self.resolve_unverified_changes().await;
        self.roll_back_pending_changes().await;
        let mut needs = crate::expand::needs(self.planner.resources);
        needs.retain(|host, _| !self.freshness.has_fresh_probe(host));
        let gathered = probe_all(&self.connections.probers(), &needs, &*self.sink).await;
        let plan = {
            let mut observed = lock(&self.observed);
            let is_selected = |host: &String| self.selection.affects_host(host, self.planner.resources);
            summary.unreachable |= gathered.failed.keys().any(is_selected);
            observed.mark_unreachable(gathered.failed);
            observed.update(gathered.ok, now());
            self.planner.plan(&observed)?
        };
        let remaining: Vec<_> = plan.changes().map(|a| (a.index, a.host.to_string())).collect();
        self.count_rollbacks_as_failed(&remaining, summary);
        let is_reported = |id: &str| {
            let among = |list: &[(String, String)]| list.iter().any(|(other, _)| other == id);
            among(&summary.failed) || among(&summary.skipped) || among(&summary.deferred)
        };
        // A pending restart is expected if the change that causes it was not applied.
        let follows_reported = |a: &&Assessment| {
            a.pending_action().and_then(|f| f.to.strip_prefix(CURRENT_AFTER_PREFIX)).is_some_and(is_reported)
        };
        let differing =
            plan.changes().filter(|a| a.change.needs_work() && !matches!(a.change, Change::Late(_)));
        let differing = differing.filter(|a| !follows_reported(a) && !is_reported(&a.id));
        let (unreadable, unconverged): (Vec<_>, Vec<_>) =
            differing.partition(|a| matches!(a.change, Change::Unreadable(_)));
        let unreadable: Vec<_> = unreadable.into_iter().map(unreadable_entry).collect();
        summary.unreachable |= !unreadable.is_empty();
        let unconverged = unconverged.iter().map(|a| a.id.to_string()).collect();
        summary.unconverged = if summary.interrupted { Vec::new() } else { unconverged };
        summary.deferred.extend(unreadable);
        self.write_ledgers(&plan).await;
        self.record(&JournalRecord::RunEnded { time: now() });
        Ok(())
    }
}

/// Returns the id and deferral reason for a resource that could not be probed. Its state is
/// unknown, so its step is not blamed.
fn unreadable_entry(assessment: &Assessment) -> (String, String) {
    let why = assessment.change.blocked_reason().unwrap_or_default();
    (assessment.id.to_string(), format!("could not be read after the run: {why}"))
}
