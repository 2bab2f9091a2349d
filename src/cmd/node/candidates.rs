//! Waits until a replica can be assessed as a candidate for a switchover.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::component::patroni::group::has_unpublished_lag;
use crate::exec::Deadline;
use crate::exec::{HostResults, now, probe_all};
use crate::facts::Needs;
use crate::plan::ObservedState;
use crate::report::ui::Ui;
use crate::transport::Prober;

/// The longest wait for a streaming replica to publish its WAL position.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Probes again until the replica on `candidate`, or every streaming replica, has published its lag.
pub(crate) async fn wait_for_lag(
    ui: &Ui,
    candidate: Option<&str>,
    probers: &HostResults<Prober>,
    needs: &BTreeMap<String, Needs>,
    observed: &mut ObservedState,
) {
    if has_unpublished_lag(candidate, &observed.view) {
        ui.note(&format!("Waiting up to {} s for a replica to report its lag.", TIMEOUT.as_secs()));
    }
    let deadline = Deadline::after(TIMEOUT);
    while has_unpublished_lag(candidate, &observed.view) && deadline.pause().await {
        let probed = probe_all(&probers.ok, needs, &()).await;
        observed.refresh(probed.ok, &probed.failed, now());
    }
}
