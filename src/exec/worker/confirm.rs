//! Confirms changes that could lock hacluster out of a host. Unless a new connection confirms such
//! a change, the host reverts it when a timer expires or at its next boot.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::time::{sleep, sleep_until};

use super::Worker;
use crate::exec::batch::revert_timer::{REVERT_SECONDS, confirm_script};
use crate::exec::event::Event;
use crate::transport::Connection;

/// The pause before each connection attempt, in tenths of a second. There are few attempts because
/// sshd penalizes clients for refused logins.
const PAUSES: [u64; 4] = [0, 20, 40, 80];
const TENTH: Duration = if cfg!(test) { Duration::from_millis(1) } else { Duration::from_millis(100) };
/// The number of attempts, 2 s apart, to reach a host after its revert timer has expired.
const ATTEMPTS_AFTER_REVERT: u32 = 15;
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs the confirmation script over a new connection and returns its output.
async fn try_confirm(link: &Arc<Connection>, id: &str) -> Result<String, String> {
    let fresh = link.reopen().await.map_err(|error| error.to_string())?;
    let output =
        fresh.run(&confirm_script(id), CONFIRM_TIMEOUT, None).await.map_err(|error| error.to_string())?;
    if !output.success() {
        return Err(output.redacted_error_text());
    }
    Ok(output.stdout_text().trim().to_owned())
}

impl Worker<'_> {
    /// Confirms the change `id`, whose revert timer started at `armed_at` or slightly later. Fails
    /// if the host reverted the change or stays unreachable.
    pub(crate) async fn confirm_change(&self, host: &str, id: &str, armed_at: Instant) -> Result<(), String> {
        let link = self.connections.get(host).ok_or("the node is not connected")?;
        let mut why = String::new();
        for pause in PAUSES {
            sleep(TENTH * u32::try_from(pause).unwrap_or(u32::MAX)).await;
            match try_confirm(&link, id).await {
                Ok(response) => {
                    return self.handle_confirm_response(
                        host,
                        &response,
                        "the confirmation arrived too late",
                    );
                }
                Err(error) => why = error,
            }
        }
        let seen = format!("cannot open a new connection, so the node will roll back the change: {why}");
        self.sink.event(Event::waiting(host, seen));
        sleep_until((armed_at + Duration::from_secs(REVERT_SECONDS + 1)).into()).await;
        for _ in 0..ATTEMPTS_AFTER_REVERT {
            if let Ok(response) = try_confirm(&link, id).await {
                return self.handle_confirm_response(host, &response, &why);
            }
            sleep(TENTH * 20).await;
        }
        Err(format!(
            "cannot open a new connection ({why}), and {host} is still unreachable: check its console"
        ))
    }

    fn handle_confirm_response(&self, host: &str, response: &str, why: &str) -> Result<(), String> {
        match response {
            "reverted" => Err(format!(
                "cannot open a new connection within {REVERT_SECONDS} s ({why}): \
                 {host} rolled back the change and is reachable again"
            )),
            "confirmed" => {
                let text = format!("{host}: a new connection succeeded, so the change is confirmed");
                self.sink.event(Event::Note { text });
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
