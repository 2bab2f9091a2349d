//! `dr promote`: a planned switch between regions, or a takeover from a lost region.

use std::time::Instant;

use serde_json::json;

use super::demote::{WAIT_SECONDS, follow, prepare_to_stop_writes};
use crate::base::shell::quote;
use crate::cmd::consent;
use crate::cmd::dr::args::PromoteArgs;
use crate::component::dr::facts::Role;
use crate::component::dr::operations::decision::{
    Promotion, PromotionConsent, next_epoch, plan_promotion, unlisted_regions,
};
use crate::component::dr::operations::region::{Region, states};
use crate::inventory::product::dr::slot_of_region;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::sanitize::sanitize_line;
use crate::report::size::format_bytes;
use crate::report::ui::Ui;
use crate::workspace::history_entry::HistoryEntry;

pub(super) async fn run(
    ui: &Ui,
    target: &mut Region<'_>,
    others: &mut [Region<'_>],
    args: &PromoteArgs,
) -> Result<Exit, Failure> {
    let (name, plan) = (target.name(), decide(target, others, args)?);
    let risks = if plan == Promotion::Takeover { data_at_risk(target, others) } else { Vec::new() };
    let record = json!({ "type": "region_promoted", "name": name, "data_at_risk": risks });
    if plan == Promotion::AlreadyPrimary {
        ui.json(&record)?;
        ui.print(&format!("{name} is already the primary region.\n"))?;
        return Ok(Exit::Clean);
    }
    target.check_applied().await?;
    ui.print(&describe(name, others, plan, &risks))?;
    consent::confirm_cluster_name(ui, name, args.confirm.as_deref())?;
    if args.confirm.is_none() {
        // A region may have returned or failed over while the prompt was open.
        target.refresh().await;
        futures_util::future::join_all(others.iter_mut().map(Region::refresh)).await;
        if decide(target, others, args)? != plan {
            let message = "the regions' state changed before the confirmation; nothing was changed";
            return Err(Failure::new(Reason::Unsafe, message).hint("run the command again"));
        }
    }
    let entry = HistoryEntry::start(ui, target.workspace, "dr promote");
    entry.finish(promote(ui, target, others, plan).await)?;
    ui.json(&record)?;
    for other in others.iter().filter(|other| matches!(other.state.role, Role::Unknown | Role::Fenced)) {
        ui.print(&format!("Next: once {} is running, run {}.\n", other.name(), other.command("dr demote")))?;
    }
    Ok(Exit::Clean)
}

fn decide(target: &Region<'_>, others: &[Region<'_>], args: &PromoteArgs) -> Result<Promotion, Failure> {
    let names: Vec<&str> = others.iter().map(Region::name).collect();
    let unlisted = unlisted_regions((target.name(), &target.state), &states(others));
    let is_region = |name: &str| {
        names.contains(&name) || unlisted.iter().any(|other| slot_of_region(other) == slot_of_region(name))
    };
    if let Some(unknown) = args.fenced.iter().find(|name| !is_region(name)) {
        return Err(Failure::new(Reason::Usage, format!("{unknown} is not another region"))
            .hint(format!("choose from {}", names.join(", "))));
    }
    let consent = PromotionConsent { fenced: args.fenced.clone(), accept_data_loss: args.accept_data_loss };
    plan_promotion((target.name(), &target.state), &states(others), &consent)
        .map_err(|failure| others.iter().flat_map(Region::connection_errors).fold(failure, Failure::hint))
}

fn describe(name: &str, others: &[Region<'_>], plan: Promotion, risks: &[String]) -> String {
    match plan {
        Promotion::Switch(index) => format!(
            "{} hands over to {name} and becomes a standby. Its connections are closed, and no commit is lost.\n",
            others[index].name()
        ),
        _ if risks.is_empty() => format!("{name} has all WAL of the other regions, so no commit is lost.\n"),
        _ => format!("Data at risk:\n  {}\n", risks.join("\n  ")),
    }
}

fn data_at_risk(target: &Region<'_>, others: &[Region<'_>]) -> Vec<String> {
    let Some(leader) = target.state.leader_state() else { return Vec::new() };
    let time = leader
        .last_commit
        .as_ref()
        .map(|time| format!("; the last replayed commit is from {}", sanitize_line(time)));
    let later_commits = |name: &str| {
        let time = time.as_deref().unwrap_or_default();
        format!("all commits in {} after WAL position {}{time}", sanitize_line(name), leader.position())
    };
    let risk = |other: &Region<'_>| {
        let (name, state) = (other.name(), &other.state);
        let is_outdated = target.state.role == Role::Fenced && state.epoch() > target.state.epoch();
        if state.role == Role::Unknown || !state.unread.is_empty() || is_outdated {
            return Some(later_commits(name));
        }
        let bytes = state.bytes_missing_from(leader);
        (bytes > 0).then(|| format!("{} of WAL in {name}", format_bytes(bytes)))
    };
    let unlisted = unlisted_regions((target.name(), &target.state), &states(others));
    others.iter().filter_map(risk).chain(unlisted.into_iter().map(later_commits)).collect()
}

async fn promote(
    ui: &Ui,
    target: &mut Region<'_>,
    others: &mut [Region<'_>],
    plan: Promotion,
) -> Result<(), Failure> {
    let (name, started) = (target.name(), Instant::now());
    let epoch = next_epoch(&target.state, &states(others));
    let timeline = target.state.leader_state().map_or(0, |leader| leader.timeline);
    if let Promotion::Switch(index) = plan {
        hand_over(ui, &others[index], target).await?;
    }
    ui.print(&format!("Promoting {name}\n"))?;
    target.act(&format!("promote {epoch} {timeline}")).await?;
    target.wait_until("accept writes", WAIT_SECONDS, |state| state.role == Role::Primary).await?;
    ui.print_success(&format!(
        "{name} is now the primary region ({:.0} s)\n",
        started.elapsed().as_secs_f64()
    ))?;
    if let Err(failure) = target.start_backup().await {
        ui.note(&format!("warning: cannot start a full backup: {}", failure.message));
    }
    if let Promotion::Switch(index) = plan {
        let hint = format!("{name} stays the primary; finish with {}", others[index].command("dr demote"));
        follow(ui, &mut others[index], target).await.map_err(|failure| failure.hint(hint))?;
    }
    Ok(())
}

/// Stops the writes in `old`, and waits until `target` has replayed the last of them.
async fn hand_over(ui: &Ui, old: &Region<'_>, target: &Region<'_>) -> Result<(), Failure> {
    old.check_applied().await?;
    prepare_to_stop_writes(ui, old).await?;
    let replayed = async {
        let location = old.act("stop-writes").await?;
        target.act(&format!("wait-for-replay {}", quote(&location))).await
    };
    replayed.await.map(drop).map_err(|failure| {
        failure.hint(format!(
            "{} has all data, but may be read-only; resume writes with {}",
            old.name(),
            old.command("dr promote")
        ))
    })
}
