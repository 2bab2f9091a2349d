//! The timer that ends Patroni's maintenance mode automatically.

use std::time::Duration;

use futures_util::future::try_join_all;

use crate::cli::MaintenanceCommand;
use crate::exec::LockedHosts;

const LIMIT: Duration = Duration::from_secs(30);
const UNIT: &str = "hacluster-maintenance";

/// Cancels any earlier timer, and starts a new one if `command` has a duration.
///
/// Every member gets a timer, because any of them may be down when it expires.
pub(super) async fn ends_by_itself(
    hosts: &LockedHosts,
    members: impl Iterator<Item = &str>,
    command: MaintenanceCommand,
) -> Result<(), String> {
    let later = match command {
        MaintenanceCommand::On { minutes: Some(minutes) } => format!(
            "\nexec systemd-run -q -G --unit={UNIT} --on-active={minutes}min --timer-property=AccuracySec=1s \
             patronictl -c /etc/patroni/config.yml resume"
        ),
        _ => String::new(),
    };
    let script = format!("systemctl stop {UNIT}.timer 2>/dev/null || :{later}");
    let ask = async |host: &str| match hosts.run(host, &script, LIMIT).await? {
        output if output.success() => Ok(()),
        output => Err(format!("{host}: {}", output.complaint())),
    };
    try_join_all(members.map(ask)).await.map(drop)
}
