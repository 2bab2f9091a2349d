//! `dr demote`: fences a region, and makes it follow the primary region.

use serde_json::json;

use crate::cmd::consent;
use crate::cmd::dr::args::DemoteArgs;
use crate::component::dr::facts::{RegionState, Role};
use crate::component::dr::operations::decision::{check_demotion, find_primary, rejoin_loss};
use crate::component::dr::operations::region::{Region, states};
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::history_entry::HistoryEntry;

/// The time allowed for a change of role, which may include crash recovery.
pub(super) const WAIT_SECONDS: u64 = 300;

pub(super) async fn run(
    ui: &Ui,
    region: &mut Region<'_>,
    others: &[Region<'_>],
    args: &DemoteArgs,
) -> Result<Exit, Failure> {
    let (name, primary) = (region.name(), find_primary(&states(others))?.map(|index| &others[index]));
    check_demotion(
        (name, &region.state),
        primary.map(|primary| (primary.name(), &primary.state)),
        args.reinit,
    )?;
    if region.state.is_streaming() && !args.reinit {
        ui.print(&format!("{name} is already a standby region.\n"))?;
    } else {
        region.check_applied().await?;
        ui.print(&prepare(region, primary, args).await?)?;
        consent::confirm_cluster_name(ui, name, args.confirm.as_deref())?;
        let entry = HistoryEntry::start(ui, region.workspace, "dr demote");
        entry.finish(demote(ui, region, primary, args).await)?;
    }
    ui.json(&json!({ "type": "region_demoted", "name": name, "role": region.state.role.name() }))?;
    Ok(Exit::Clean)
}

/// Runs the checks that need no change, and describes the effect of the demotion.
async fn prepare(
    region: &Region<'_>,
    primary: Option<&Region<'_>>,
    args: &DemoteArgs,
) -> Result<String, Failure> {
    let name = region.name();
    let Some(primary) = primary else {
        return Ok(format!(
            "{name} becomes read-only. Applications cannot write until you promote a region.\n"
        ));
    };
    if args.reinit {
        region.check_reinit().await?;
        return Ok(format!(
            "{name} sets its data aside, and is unavailable until it has copied {}.\n",
            primary.name()
        ));
    }
    let loss = match region.state.role {
        Role::Fenced => accepted_loss(region, primary, args)?,
        _ => args.accept_data_loss.then(|| format!("{name} may have WAL that {} lacks", primary.name())),
    };
    let loss = loss.map_or_default(|loss| format!("{loss}. The commits in that WAL are discarded.\n"));
    Ok(format!("{name} becomes a standby of {}.\n{loss}", primary.name()))
}

/// Describes the data that the fenced `region` loses by following `primary`. Fails unless the user accepts it.
fn accepted_loss(
    region: &Region<'_>,
    primary: &Region<'_>,
    args: &DemoteArgs,
) -> Result<Option<String>, Failure> {
    match rejoin_loss((region.name(), &region.state), (primary.name(), &primary.state))? {
        Some(loss) if !args.accept_data_loss => {
            Err(Failure::new(Reason::Unsafe, format!("the region stays fenced: {loss}"))
                .hint(format!(
                    "save the rows that you need with {}, then pass --accept-data-loss",
                    region.command("psql")
                ))
                .hint("or pass --reinit, which keeps the old data directories"))
        }
        loss => Ok(loss),
    }
}

/// Announces the end of writes, and cancels the backups that it would interrupt.
pub(super) async fn prepare_to_stop_writes(ui: &Ui, region: &Region<'_>) -> Result<(), Failure> {
    ui.print(&format!("Stopping writes in {}\n", region.name()))?;
    if let Err(failure) = region.cancel_backups().await {
        ui.note(&format!("warning: cannot cancel the running backups: {}", failure.message));
    }
    Ok(())
}

async fn demote(
    ui: &Ui,
    region: &mut Region<'_>,
    primary: Option<&Region<'_>>,
    args: &DemoteArgs,
) -> Result<(), Failure> {
    region.refresh().await;
    let role = region.state.role;
    if !matches!(role, Role::Standby | Role::Fenced) {
        prepare_to_stop_writes(ui, region).await?;
        region.act(if role == Role::Primary { "stop-writes" } else { "fence" }).await?;
        let unread = region.state.unread.len();
        let is_fenced = |state: &RegionState| {
            state.role == Role::Fenced
                && (args.reinit || (state.leader.is_some() && state.unread.len() <= unread))
        };
        region.wait_until("restart as read-only", WAIT_SECONDS, is_fenced).await?;
    }
    let Some(primary) = primary else {
        return Ok(ui.print_success(&format!("{} is fenced\n", region.name()))?);
    };
    if args.reinit {
        let kept = region.reinit().await?;
        ui.print(&format!(
            "The old data is in {kept} on each node. Delete it when you no longer need it.\n"
        ))?;
    } else if role != Role::Standby {
        accepted_loss(region, primary, args)?;
    }
    follow(ui, region, primary).await
}

/// Lets Patroni connect `region` to the primary region, and rewind its members if they have diverged.
pub(super) async fn follow(ui: &Ui, region: &mut Region<'_>, primary: &Region<'_>) -> Result<(), Failure> {
    ui.print(&format!("Waiting for {} to stream from {}\n", region.name(), primary.name()))?;
    // pg_rewind reads the primary's timeline from its last checkpoint.
    primary.act("checkpoint").await?;
    region.act("follow").await?;
    let timeline = primary.state.leader_state().map_or(0, |leader| leader.timeline);
    let has_rejoined = |state: &RegionState| {
        state.is_streaming()
            && state.members.values().all(|member| member.is_streaming && member.timeline >= timeline)
    };
    let hint = format!("if the WAL that it needs is gone, run {}", region.command("dr demote --reinit"));
    let seconds = region.workspace.inventory.ssh.step_timeout.length().as_secs();
    region
        .wait_until("start streaming", seconds, has_rejoined)
        .await
        .map_err(|failure| failure.hint(hint))?;
    Ok(ui.print_success(&format!("{} is now a standby region\n", region.name()))?)
}
