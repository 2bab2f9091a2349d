//! Finds the member that a switchover has promoted.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::base::printed_command::HACLUSTER;
use crate::exec::{Deadline, HostResults, now, probe_all};
use crate::facts::Needs;
use crate::facts::services::patroni::is_leader;
use crate::plan::ObservedState;
use crate::report::error::{Failure, Reason};
use crate::transport::Prober;

/// Covers a candidate that declines, and the next election after it.
const TIMEOUT: Duration = Duration::from_secs(90);

/// Fails unless `candidate` is promoted. Patroni responds once the candidate has the leader lock, which it can still
/// give up.
pub(super) async fn require(
    candidate: &str,
    probers: &HostResults<Prober>,
    needs: &BTreeMap<String, Needs>,
    observed: &mut ObservedState,
) -> Result<(), Failure> {
    let deadline = Deadline::after(TIMEOUT);
    let outcome = loop {
        let probed = probe_all(&probers.ok, needs, &()).await;
        observed.refresh(probed.ok, &probed.failed, now());
        let patroni = &observed.view.services.patroni;
        match patroni.leader().filter(|name| patroni.status_of(patroni.host_of(name)).is_some_and(is_leader))
        {
            Some(primary) if primary == candidate => return Ok(()),
            Some(primary) => break format!("{primary} is now the primary"),
            None if !deadline.pause().await => break "there is no primary".to_owned(),
            None => {}
        }
    };
    Err(Failure::new(Reason::Host, format!("{candidate} was not promoted; {outcome}"))
        .hint(format!("find the cause with `{HACLUSTER} why`")))
}
