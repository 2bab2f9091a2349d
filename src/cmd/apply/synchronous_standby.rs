//! Waits at the end of `apply` until commits are synchronous.
//!
//! Patroni selects a standby one or two loops after it has begun to stream. Until then, a failover is not possible.

use std::time::Duration;

use crate::base::printed_command::HACLUSTER;
use crate::component::patroni::synchronous::is_selection_pending;
use crate::connection::connect;
use crate::exec::{Deadline, HostResults};
use crate::health;
use crate::report::ui::Ui;
use crate::transport::Prober;
use crate::workspace::Workspace;

const TIMEOUT: Duration = Duration::from_secs(30);

/// Only warns after the timeout, because a standby that lags is no failure of the run.
pub(super) async fn wait(ui: &Ui, workspace: &Workspace, reached: &HostResults<Prober>) {
    if !workspace.inventory.postgres.synchronous {
        return;
    }
    let (needs, deadline) = (health::group_needs(workspace), Deadline::after(TIMEOUT));
    // The run has already reported the nodes that it lost.
    while let Ok(observed) = connect::observe(workspace, reached, &needs, &()).await
        && is_selection_pending(&observed.view.services.patroni)
    {
        if !deadline.pause().await {
            return ui.print_error(&format!(
                "warning: too few standbys are synchronous yet; check them with `{HACLUSTER} status`"
            ));
        }
    }
}
