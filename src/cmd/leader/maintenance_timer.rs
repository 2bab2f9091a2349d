//! The timer that ends Patroni's maintenance mode automatically.

use std::time::Duration;

use futures_util::future::try_join_all;

use crate::cmd::leader::args::MaintenanceCommand;
use crate::exec::{HostError, LockedHosts};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);
const TIMER_UNIT: &str = "hacluster-maintenance";

/// Cancels any earlier timer for ending maintenance mode, and starts a new timer if `command` has a
/// duration.
///
/// Every member gets a timer, because any of them may be down when it expires.
pub(crate) async fn reset_resume_timers(
    hosts: &LockedHosts,
    members: impl Iterator<Item = &str>,
    command: MaintenanceCommand,
) -> Result<(), HostError> {
    let start_timer = match command {
        MaintenanceCommand::On { minutes: Some(minutes) } => format!(
            "\nexec systemd-run -q -G --unit={TIMER_UNIT} --on-active={minutes}min --timer-property=AccuracySec=1s \
             patronictl -c /etc/patroni/config.yml resume"
        ),
        _ => String::new(),
    };
    let script = format!("systemctl stop {TIMER_UNIT}.timer 2>/dev/null || :{start_timer}");
    try_join_all(members.map(|host| hosts.run_checked(host, &script, COMMAND_TIMEOUT))).await.map(drop)
}
