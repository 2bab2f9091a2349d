//! The final phase of a run: resolves pending rollbacks, probes the hosts again and writes the
//! ledgers.

use super::error::ApplyError;
use super::gather::probe_all;
use super::journal::Record;
use super::mutex::lock;
use super::summary::{Summary, now};
use super::work::Worker;
use crate::plan::{AFTER, Assessment};
use crate::resource::Change;

impl Worker<'_> {
    /// Finishes the run. A new plan should now be empty, so any unexplained difference is reported
    /// in the summary.
    pub(super) async fn finish(self, summary: &mut Summary) -> Result<(), ApplyError> {
        self.prove().await;
        self.withdraw().await;
        let mut needs = crate::expand::needs(self.planner.resources);
        needs.retain(|host, _| !self.freshness.is_known(host));
        let gathered = probe_all(&self.links.probers(), &needs, &*self.sink).await;
        let plan = {
            let mut observed = lock(&self.observed);
            let asked = |host: &String| self.selection.concerns(host, self.planner.resources);
            summary.unreachable |= gathered.failed.keys().any(asked);
            observed.lose(gathered.failed);
            observed.update(gathered.ok, now());
            self.planner.plan(&observed)?
        };
        let moved: Vec<_> = plan.changes().map(|a| (a.index, a.host.to_string())).collect();
        self.recount(&moved, summary);
        let untouched = |id: &str| {
            let among = |list: &[(String, String)]| list.iter().any(|(other, _)| other == id);
            among(&summary.failed) || among(&summary.skipped) || among(&summary.deferred)
        };
        // A pending restart is expected if the change that causes it was not applied.
        let follows =
            |a: &&Assessment| a.debt().and_then(|f| f.to.strip_prefix(AFTER)).is_some_and(untouched);
        let differs = plan.changes().filter(|a| a.change.is_work() && !matches!(a.change, Change::Late(_)));
        let differs = differs.filter(|a| !follows(a) && !untouched(&a.id));
        let (unread, left): (Vec<_>, Vec<_>) =
            differs.partition(|a| matches!(a.change, Change::Unreadable(_)));
        let unread: Vec<_> = unread.into_iter().map(unknown).collect();
        summary.unreachable |= !unread.is_empty();
        let left = left.iter().map(|a| a.id.to_string()).collect();
        summary.left = if summary.interrupted { Vec::new() } else { left };
        summary.deferred.extend(unread);
        self.write_ledgers(&plan).await;
        self.record(&Record::RunEnded { time: now() });
        Ok(())
    }
}

/// Returns the id and deferral reason for a resource that could not be probed. Its state is
/// unknown, so its step is not blamed.
fn unknown(found: &Assessment) -> (String, String) {
    let why = found.change.held().unwrap_or_default();
    (found.id.to_string(), format!("could not be read after the run: {why}"))
}
