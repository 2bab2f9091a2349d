//! `restore --undo` and `restore --discard`, which reinstate or delete the previous data directories that a
//! restore has kept.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::base::printed_command::HACLUSTER;
use crate::cmd::consent;
use crate::cmd::restore::args::RestoreArgs;
use crate::component::pgbackrest::operations::session::Session;
use crate::component::pgbackrest::operations::switch::Switch;
use crate::report::error::{Exit, Failure, Reason};

/// Returns the data directories that restores have kept, oldest first. Each is given by the name under
/// which it was kept and by the index of the member that holds it.
fn kept_directories(session: &Session<'_>) -> Vec<(String, usize)> {
    let states = session.members.states.iter().enumerate();
    let mut all: Vec<_> =
        states.flat_map(|(at, state)| state.kept.iter().map(move |slot| (slot.clone(), at))).collect();
    all.sort();
    all
}

fn path(session: &Session<'_>, (slot, member): &(String, usize)) -> String {
    format!("{}:{}.{slot}", session.members.states[*member].host, session.instance.data)
}

fn absent_warnings(session: &Session<'_>) -> String {
    let warning =
        |(_, cause): &(String, String)| format!("warning: {cause}, so its directories are not listed\n");
    session.members.absent.iter().map(warning).collect()
}

pub(super) async fn undo(session: &mut Session<'_>, args: &RestoreArgs) -> Result<Exit, Failure> {
    let newest = kept_directories(session).pop().ok_or_else(|| {
        Failure::new(
            Reason::Usage,
            "nothing to undo: no reachable node has a data directory kept by a restore",
        )
        .hint(format!("to reverse an earlier restore, restore to a time just before it ran; `{HACLUSTER} history` shows that time"))
    })?;
    let (slot, member, ttl) = (&newest.0, newest.1, session.setting("ttl"));
    session.members.check_switchable(member, ttl).await?;
    session.ui.print(&format!(
        "Switch {title} of {} back to {}.\n\n\
         Commits since that restore are removed. The current data is kept, so you can switch back.\n\
         {title} stops briefly for the switch.\n{}\n",
        session.workspace.name(),
        path(session, &newest),
        absent_warnings(session),
        title = session.instance.title(),
    ))?;
    consent::confirm_cluster_name(session.ui, session.workspace.name(), args.confirm.as_deref())?;
    let mut stops = session.begin("--undo").await?;
    let reopened =
        session.run_interruptible::<Value>(&mut stops, member, "reopen", json!({ "slot": slot })).await;
    if reopened.map_err(|failure| failure.hint("nothing was changed"))?.is_none() {
        return Ok(Exit::Interrupted);
    }
    session.report("PostgreSQL starts with the kept data and answers queries");
    // The members already have the timeline history files, so an undo works without the backup repository.
    Switch { member, history_files: BTreeMap::new(), highest_timeline: 1, is_before_upgrade: false }
        .run(session, &mut stops)
        .await
}

pub(super) async fn discard(session: &mut Session<'_>, args: &RestoreArgs) -> Result<Exit, Failure> {
    let (mut all, warnings) = (kept_directories(session), absent_warnings(session));
    for (member, state) in session.members.states.iter().enumerate() {
        all.extend(state.partly_discarded.iter().map(|slot| (slot.clone(), member)));
    }
    if all.is_empty() {
        session.ui.print_success(&format!("There are no data directories kept by restores.\n{warnings}"))?;
        return Ok(Exit::Clean);
    }
    let paths: Vec<String> = all.iter().map(|kept| path(session, kept)).collect();
    let lines: String = paths.iter().map(|path| format!("  {path}\n")).collect();
    session.ui.print(&format!(
        "Delete these directories. The restores that kept them can then no longer be undone:\n{lines}{warnings}\n"
    ))?;
    consent::confirm_cluster_name(session.ui, session.workspace.name(), args.confirm.as_deref())?;
    let mut stops = session.begin("--discard").await?;
    for ((slot, member), path) in all.iter().zip(paths) {
        if session
            .run_interruptible::<()>(&mut stops, *member, "discard_kept", json!({ "slot": slot }))
            .await?
            .is_none()
        {
            return Ok(Exit::Interrupted);
        }
        session.ui.json(&json!({ "type": "discarded", "directory": path }))?;
        session.report(&format!("deleted {path}"));
    }
    Ok(Exit::Clean)
}
