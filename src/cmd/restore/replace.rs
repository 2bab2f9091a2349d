//! `restore TARGET`: replaces the live data with its state at the target.

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;
use serde_json::json;

use crate::cmd::consent;
use crate::cmd::restore::args::RestoreArgs;
use crate::component::pgbackrest::format_time;
use crate::component::pgbackrest::operations::placement::{Placement, for_replacement};
use crate::component::pgbackrest::operations::resolve::{Request, Resolved};
use crate::component::pgbackrest::operations::session::Session;
use crate::component::pgbackrest::operations::switch::Switch;
use crate::report::error::{Exit, Failure};

/// The state of the paused recovery server.
#[derive(Deserialize)]
pub(super) struct Recovered {
    /// Whether recovery reached the target. It is false if the WAL archive has no commit after the target
    /// time.
    is_reached: bool,
    databases: u32,
    lsn: String,
    last_commit: Option<f64>,
}

impl Recovered {
    pub(super) fn describe(&self, zone: &TimeZone) -> String {
        let since_epoch =
            self.last_commit.and_then(|seconds| SignedDuration::try_from_secs_f64(seconds).ok());
        let time = since_epoch
            .and_then(|time| Timestamp::from_duration(time).ok()?.round(jiff::Unit::Millisecond).ok());
        let commit = time.map_or_default(|time| format!(", last commit at {}", format_time(time, zone)));
        let position =
            if self.is_reached { "the target" } else { "the end of the archive, which has no later commit" };
        let plural = if self.databases == 1 { "" } else { "s" };
        format!("recovered to {position}: {} database{plural}, LSN {}{commit}", self.databases, self.lsn)
    }
}

pub(super) async fn restore(
    session: &mut Session<'_>,
    request: &Request<'_>,
    args: &RestoreArgs,
) -> Result<Exit, Failure> {
    let resolved = request.resolve(session).await?;
    let placement = for_replacement(&session.members.states, args.on.as_deref(), resolved.plan.backup.size)?;
    let (member, ttl) = (placement.member, session.setting("ttl"));
    session
        .members
        .check_switchable(member, ttl)
        .await
        .map_err(|failure| failure.hint("nothing was changed"))?;
    show_plan(session, &resolved, &placement)?;
    consent::confirm_cluster_name(session.ui, session.workspace.name(), args.confirm.as_deref())?;

    let mut stops = session.begin(&resolved.argument).await?;
    let mut fields = resolved.plan.request();
    fields["mode"] = if placement.in_place.is_some() { "in_place" } else { "staged" }.into();
    let aftermath = match (&placement.in_place, session.members.states.len()) {
        (None, _) => "nothing was changed".to_owned(),
        (Some(_), 1) => "the data directory may be partly overwritten: restore again".to_owned(),
        (Some(_), _) => format!(
            "the other nodes keep their data, and {} is cloned from them again",
            session.members.states[member].host
        ),
    };
    let recovered = session.run_interruptible::<Recovered>(&mut stops, member, "recover", fields).await;
    let Some(recovered) = recovered.map_err(|failure| failure.hint(&aftermath))? else {
        session.ui.print_error(&format!("interrupted: {aftermath}"));
        return Ok(Exit::Interrupted);
    };
    session.report(&recovered.describe(&request.zone));
    let highest_timeline = resolved.catalog.current_timeline();
    Switch {
        member,
        history_files: resolved.catalog.history_files,
        highest_timeline,
        is_before_upgrade: resolved.is_before_upgrade,
    }
    .run(session, &mut stops)
    .await
}

fn show_plan(session: &Session<'_>, resolved: &Resolved, placement: &Placement) -> Result<(), Failure> {
    let (state, title) = (&session.members.states[placement.member], session.instance.title());
    let Resolved { plan, description, warnings, .. } = resolved;
    session.ui.json(&json!({
        "type": "restore_plan", "target": resolved.argument, "timeline": plan.target_timeline,
        "backup": plan.backup.label, "host": state.host, "in_place": placement.in_place.is_some(),
        "warnings": warnings,
    }))?;
    let host = &state.host;
    let method = match &placement.in_place {
        None => format!(
            "{title} keeps serving during recovery, and stops briefly for the switch.\n\
             The replaced data is kept on {host}, so the restore can be undone."
        ),
        Some(cause) => format!(
            "The restore runs in place and cannot be undone with --undo: {cause}.\n\
             {title} on {host} stops now, and its data is overwritten."
        ),
    };
    let absent = session.members.absent.iter().map(|(_, cause)| cause);
    let warnings: String =
        warnings.iter().chain(absent).map(|warning| format!("warning: {warning}\n")).collect();
    Ok(session.ui.print(&format!(
        "Restore {title} of {}:\n  target    {description}\n  timeline  {}\n  backup    {}\n  node      {host}\n\n\
         Commits after the target are removed, including those made during recovery.\n{method}\n{warnings}\n",
        session.workspace.name(),
        plan.target_timeline,
        plan.backup.label,
    ))?)
}
