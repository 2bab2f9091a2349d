//! Stops and restarts all PostgreSQL members in an order that keeps the same primary.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;

use crate::component::patroni::rest::runs;
use crate::error::{Failure, Reason};
use crate::exec::LockedHosts;
use crate::report::ui::Ui;

/// The timeout for stopping or starting Patroni. A clean stop ends with a checkpoint, for which the
/// unit allows 120 s.
const STOP: Duration = Duration::from_mins(5);
/// The number of seconds to wait for a member to run. If no data has to be copied, a primary takes
/// about 4 s and a replica about 10 s.
const RUNS: u32 = 120;

/// The reachable PostgreSQL members, locked for an operation that stops all of them.
pub(super) struct Members<'u> {
    pub(super) ui: &'u Ui,
    pub(super) hosts: LockedHosts,
    /// The member with the authoritative data, which stops last and starts first.
    pub(super) first: String,
    pub(super) others: Vec<String>,
    /// The port of Patroni's REST API.
    pub(super) port: u16,
}

impl Members<'_> {
    /// Stops all members. The primary stops last, so that no replica takes over.
    pub(super) async fn stop(&self) -> Result<(), Failure> {
        self.all("systemctl stop patroni").await?;
        self.on(&self.first, "systemctl stop patroni", STOP).await
    }

    /// Starts the primary and waits for it to become the leader. Then runs the command `before` on
    /// each replica and starts it.
    pub(super) async fn start(&self, before: &str) -> Result<(), Failure> {
        let lead = format!(
            "systemctl start patroni\n{} && exit\necho 'Patroni did not become the leader; see journalctl -u patroni' >&2\nexit 1",
            runs(RUNS, self.port)
        );
        self.on(&self.first, &lead, STOP).await?;
        self.all(&format!("{before} && systemctl start patroni")).await
    }

    async fn all(&self, script: &str) -> Result<(), Failure> {
        try_join_all(self.others.iter().map(|host| self.on(host, script, STOP))).await.map(drop)
    }

    async fn on(&self, host: &str, script: &str, limit: Duration) -> Result<(), Failure> {
        let failed = |why: String| {
            let hint = "run `hacluster apply` to start PostgreSQL on the nodes where it is stopped";
            Failure::new(Reason::Host, format!("{host}: {why}")).hint(hint)
        };
        let output = self.hosts.run(host, script, limit).await.map_err(failed)?;
        if output.success() { Ok(()) } else { Err(failed(output.complaint())) }
    }

    pub(super) fn done(&self, what: &str, since: Instant) -> Result<(), Failure> {
        Ok(self.ui.done(&format!("{what} ({:.0} s)\n", since.elapsed().as_secs_f64()))?)
    }
}
