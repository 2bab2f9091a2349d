//! Stops and restarts all PostgreSQL members in an order that keeps the same primary.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;

use crate::base::printed_command::{HACLUSTER, static_message};
use crate::component::patroni::rest::wait_until_running_script;
use crate::exec::LockedHosts;
use crate::report::error::Failure;
use crate::report::ui::Ui;

/// The timeout for stopping or starting Patroni. A clean stop ends with a checkpoint, for which the
/// unit allows 120 s.
const SERVICE_TIMEOUT: Duration = Duration::from_mins(5);
/// The number of seconds to wait for a member to run. If no data has to be copied, a primary takes
/// about 4 s and a replica about 10 s.
const STARTUP_TIMEOUT_SECONDS: u32 = 120;

/// The reachable PostgreSQL members, locked for an operation that stops all of them.
pub(crate) struct PostgresMembers<'u> {
    pub(crate) ui: &'u Ui,
    pub(crate) hosts: LockedHosts,
    /// The member with the authoritative data, which stops last and starts first.
    pub(crate) primary: String,
    pub(crate) replicas: Vec<String>,
    /// The port of Patroni's REST API.
    pub(crate) rest_port: u16,
}

impl PostgresMembers<'_> {
    /// Stops all members. The primary stops last, so that no replica takes over.
    pub(crate) async fn stop(&self) -> Result<(), Failure> {
        self.run_on_replicas("systemctl stop patroni").await?;
        self.run_on_host(&self.primary, "systemctl stop patroni", SERVICE_TIMEOUT).await
    }

    /// Starts the primary and waits for it to become the leader. Then runs the command `before` on
    /// each replica and starts it.
    pub(crate) async fn start(&self, before: &str) -> Result<(), Failure> {
        let start_primary = format!(
            "systemctl start patroni\n{} && exit\necho 'Patroni did not become the leader; see journalctl -u patroni' >&2\nexit 1",
            wait_until_running_script(STARTUP_TIMEOUT_SECONDS, self.rest_port)
        );
        self.run_on_host(&self.primary, &start_primary, SERVICE_TIMEOUT).await?;
        self.run_on_replicas(&format!("{before} && systemctl start patroni")).await
    }

    async fn run_on_replicas(&self, script: &str) -> Result<(), Failure> {
        try_join_all(self.replicas.iter().map(|host| self.run_on_host(host, script, SERVICE_TIMEOUT)))
            .await
            .map(drop)
    }

    async fn run_on_host(&self, host: &str, script: &str, timeout: Duration) -> Result<(), Failure> {
        let hint =
            static_message!("run `{HACLUSTER} apply` to start PostgreSQL on the nodes where it is stopped");
        let result = self.hosts.run_checked(host, script, timeout).await;
        result.map(drop).map_err(|error| Failure::from(error).hint(hint))
    }

    pub(crate) fn report_done(&self, message: &str, since: Instant) -> Result<(), Failure> {
        Ok(self.ui.print_success(&format!("{message} ({:.0} s)\n", since.elapsed().as_secs_f64()))?)
    }
}
