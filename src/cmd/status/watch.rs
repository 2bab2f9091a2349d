//! `status --watch`: repeats the status report until the process is interrupted.

use std::time::Duration;

use super::exit_and_text;
use crate::connection::connect;
use crate::connection::targets::ssh_targets;
use crate::exec::{HostResults, now};
use crate::health::{group_needs, observe_status};
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// Prints a report, waits for `seconds`, and repeats. Returns only on an error.
///
/// If no node is reachable, the first round fails as `status` does, because the cause is usually the
/// operator's configuration. Later rounds print the error and continue.
pub(super) async fn run(ui: &Ui, workspace: &Workspace, seconds: u32) -> Result<Exit, Failure> {
    let needs = group_needs(workspace);
    let names: Vec<&str> = needs.keys().map(String::as_str).collect();
    // The keys are loaded once, because loading them may prompt for a passphrase.
    let targets = ssh_targets(workspace, &names).await?;
    let (mut reached, mut is_first) = (HostResults::default(), true);
    loop {
        connect::reconnect_probers(workspace, &targets, &mut reached).await;
        let (records, text) = match observe_status(workspace, &reached, &needs, &()).await {
            Ok((status, exit)) => (vec![status.json()], exit_and_text(ui, &status, exit).1),
            Err(failure) if failure.reason == Reason::Unreachable && !is_first => {
                (failure.json(), failure.text(ui.paint()))
            }
            Err(failure) => return Err(failure),
        };
        let time = now();
        for mut record in records {
            record["time"] = time.into();
            ui.json(&record)?;
        }
        ui.clear_screen()?;
        if !text.is_empty() {
            let clock = format!("{:02}:{:02}:{:02}", time / 3600 % 24, time / 60 % 60, time % 60);
            let heading = ui.paint().dim(&format!("{clock} UTC, every {seconds} s; press Ctrl-C to stop"));
            ui.print(&format!("{heading}\n\n{}\n\n", text.trim_end()))?;
        }
        is_first = false;
        tokio::time::sleep(Duration::from_secs(seconds.into())).await;
    }
}
