//! Waits until a replica can be assessed as a candidate for a switchover.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::component::patroni::group::is_becoming_candidate;
use crate::exec::Deadline;
use crate::exec::{HostResults, now, probe_all};
use crate::facts::Needs;
use crate::plan::ObservedState;
use crate::report::ui::Ui;
use crate::transport::Prober;

/// The longest wait for a streaming replica to become a candidate.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Probes again until the replica on `candidate`, or every streaming replica, has published its lag and has
/// joined the quorum.
pub(crate) async fn wait_for_candidate(
    ui: &Ui,
    candidate: Option<&str>,
    probers: &HostResults<Prober>,
    needs: &BTreeMap<String, Needs>,
    observed: &mut ObservedState,
) {
    if is_becoming_candidate(candidate, &observed.view) {
        ui.note(&format!(
            "Waiting up to {} s for a replica to become ready to take over.",
            TIMEOUT.as_secs()
        ));
    }
    let deadline = Deadline::after(TIMEOUT);
    while is_becoming_candidate(candidate, &observed.view) && deadline.pause().await {
        let probed = probe_all(&probers.ok, needs, &()).await;
        observed.refresh(probed.ok, &probed.failed, now());
    }
}
