//! Confirms changes that could lock hacluster out of a host. Unless a new connection confirms such
//! a change, the host reverts it when a timer expires or at its next boot.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::time::{sleep, sleep_until};

use super::event::Event;
use super::revert_timer::{SECONDS, confirms};
use super::work::Worker;
use crate::transport::Connection;

/// The pause before each connection attempt, in tenths of a second. There are few attempts because
/// sshd penalizes clients for refused logins.
const PAUSES: [u64; 4] = [0, 20, 40, 80];
const TENTH: Duration = if cfg!(test) { Duration::from_millis(1) } else { Duration::from_millis(100) };
/// The number of attempts, 2 s apart, to reach a host after its revert timer has expired.
const LOOKS: u32 = 15;
const LIMIT: Duration = Duration::from_secs(10);

/// Runs the confirmation script over a new connection and returns its output.
async fn ask(link: &Arc<Connection>, id: &str) -> Result<String, String> {
    let fresh = link.reopen().await.map_err(|error| error.to_string())?;
    let output = fresh.run(&confirms(id), LIMIT, None).await.map_err(|error| error.to_string())?;
    if !output.success() {
        return Err(output.complaint());
    }
    Ok(output.stdout_text().trim().to_owned())
}

impl Worker<'_> {
    /// Confirms the change `id`, whose revert timer started at `armed_at` or slightly later. Fails
    /// if the host reverted the change or stays unreachable.
    pub(super) async fn confirm(&self, host: &str, id: &str, armed: Instant) -> Result<(), String> {
        let link = self.links.get(host).ok_or("the node is not connected")?;
        let mut why = String::new();
        for pause in PAUSES {
            sleep(TENTH * u32::try_from(pause).unwrap_or(u32::MAX)).await;
            match ask(&link, id).await {
                Ok(said) => return self.heard(host, &said, "the confirmation arrived too late"),
                Err(error) => why = error,
            }
        }
        let seen = format!("cannot open a new connection, so the node will roll back the change: {why}");
        self.sink.event(Event::waiting(host, seen));
        sleep_until((armed + Duration::from_secs(SECONDS + 1)).into()).await;
        for _ in 0..LOOKS {
            if let Ok(said) = ask(&link, id).await {
                return self.heard(host, &said, &why);
            }
            sleep(TENTH * 20).await;
        }
        Err(format!(
            "cannot open a new connection ({why}), and {host} is still unreachable: check its console"
        ))
    }

    fn heard(&self, host: &str, said: &str, why: &str) -> Result<(), String> {
        match said {
            "reverted" => Err(format!(
                "cannot open a new connection within {SECONDS} s ({why}): \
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
