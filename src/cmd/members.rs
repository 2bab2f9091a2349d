//! Owns stopping all members of PostgreSQL and starting them again, one before the others. Must
//! not know what is done to their data meanwhile.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;

use crate::component::patroni::rest::runs;
use crate::error::{Failure, Reason};
use crate::exec::LockedHosts;
use crate::report::ui::Ui;

/// A clean stop ends with a checkpoint: the unit allows 120 s.
const STOP: Duration = Duration::from_mins(5);
/// Until a member leads or streams; measured 4 s and 10 s where nothing has to be copied.
const RUNS: u32 = 120;

/// Members of PostgreSQL that answer.
pub(super) struct Members<'u> {
    pub(super) ui: &'u Ui,
    pub(super) hosts: LockedHosts,
    /// It has the data that counts.
    pub(super) first: String,
    pub(super) others: Vec<String>,
    /// Of Patroni's REST API.
    pub(super) port: u16,
}

impl Members<'_> {
    /// The first goes last, so that none of the others takes over.
    pub(super) async fn stop(&self) -> Result<(), Failure> {
        self.all("systemctl stop patroni").await?;
        self.on(&self.first, "systemctl stop patroni", STOP).await
    }

    /// The first leads before the others look for a leader; `before` is done on each of those.
    pub(super) async fn start(&self, before: &str) -> Result<(), Failure> {
        let lead = format!(
            "systemctl start patroni\n{} && exit\necho 'Patroni does not lead; journalctl -u patroni says why' >&2\nexit 1",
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
            let hint = "`hacluster apply` starts PostgreSQL again where it is stopped";
            Failure::new(Reason::Host, format!("{host}: {why}")).hint(hint)
        };
        let output = self.hosts.run(host, script, limit).await.map_err(failed)?;
        if output.success() { Ok(()) } else { Err(failed(output.complaint())) }
    }

    pub(super) fn done(&self, what: &str, since: Instant) -> Result<(), Failure> {
        Ok(self.ui.done(&format!("{what} ({:.0} s)\n", since.elapsed().as_secs_f64()))?)
    }
}
