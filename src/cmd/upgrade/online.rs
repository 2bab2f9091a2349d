//! `upgrade --online` and `upgrade --discard`.
//!
//! The nodes record the progress, so each run continues from the state that it finds.

use std::time::Instant;

use serde_json::json;

use super::{UpgradeArgs, apply_all, assess, check_versions, lock_members, no_primary_error};
use crate::base::printed_command::{HACLUSTER, static_message};
use crate::cmd::backup::tasks;
use crate::cmd::consent;
use crate::cmd::runtime::block_on;
use crate::component::postgres::operations::upgrade::packages::{self, SCRIPT_TIMEOUT};
use crate::component::postgres::operations::upgrade::script::Transfer;
use crate::component::postgres::operations::upgrade::session::{Phase, UpgradeSession};
use crate::connection::connect;
use crate::exec::{listen_for_stop_signals, wait_for_signals};
use crate::project::options::Globals;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;
use crate::workspace::history_entry::HistoryEntry;

fn retry_hint() -> &'static str {
    static_message!("run `{HACLUSTER} upgrade --online` again to continue")
}

/// The result of the work that needs the agents.
enum Outcome {
    /// The inventory's version serves. `apply` and a backup remain.
    Switched,
    Ended(Exit),
}

pub(super) fn run(
    ui: &Ui,
    globals: &Globals,
    workspace: &Workspace,
    args: &UpgradeArgs,
) -> Result<Exit, Failure> {
    let work = async |session: &mut UpgradeSession<'_>| {
        let outcome = if args.discard { discard(session, args).await } else { upgrade(session, args).await };
        Ok((outcome?, must_restart_pools(session)))
    };
    let postponed = match block_on(with_session(ui, workspace, work))?? {
        (Outcome::Ended(exit), _) => return Ok(exit),
        (Outcome::Switched, must_restart) => must_restart.then_some("pgbouncer"),
    };
    ui.note("The next plan keeps the previous data, and can list the switch's own edits as made outside hacluster.");
    let exit = apply_all(ui, globals, postponed).map_err(|failure| failure.hint(retry_hint()))?;
    if exit != Exit::Clean {
        ui.note(&format!("The new version serves, but its backups have not started; {}.", retry_hint()));
        return Ok(exit);
    }
    let backup_hosts = workspace.names_with_role("backup");
    if !backup_hosts.is_empty() {
        block_on(tasks::run_backup(ui, workspace, &backup_hosts, "full"))?
            .map_err(|failure| failure.hint(retry_hint()))?;
        ui.print_success("took and verified a full backup\n")?;
    }
    if postponed.is_some() {
        ui.note(&format!(
            "PgBouncer's settings for this version need a restart; run `{HACLUSTER} apply` at a quiet time."
        ));
    }
    block_on(with_session(ui, workspace, conclude))?
}

/// From PostgreSQL 18 on, the pooler tracks `search_path`, and it reads that setting only when it starts.
fn must_restart_pools(session: &UpgradeSession<'_>) -> bool {
    let wanted = *session.workspace.inventory.postgres.version;
    session.record().is_some_and(|record| (record.spare >= 18) != (wanted >= 18))
        && !session.workspace.names_with_role("pgbouncer").is_empty()
}

async fn with_session<T>(
    ui: &Ui,
    workspace: &Workspace,
    work: impl AsyncFnOnce(&mut UpgradeSession<'_>) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let reached = connect::connect_with_progress(ui, workspace, &workspace.host_names()).await?;
    let hosts = lock_members(ui, workspace, &reached.ok).await?;
    let mut session = UpgradeSession::open(ui, workspace, hosts).await?;
    let result = work(&mut session).await;
    session.close().await;
    result
}

async fn upgrade(session: &mut UpgradeSession<'_>, args: &UpgradeArgs) -> Result<Outcome, Failure> {
    let (ui, workspace) = (session.ui, session.workspace);
    let wanted = *workspace.inventory.postgres.version;
    if !args.check && recover(session).await? {
        return Ok(Outcome::Switched);
    }
    let current = running_version(session)?;
    if current == wanted {
        ui.print_success(&format!("The cluster already runs PostgreSQL {current}.\n"))?;
        report_rollback(session).await?;
        return Ok(Outcome::Ended(Exit::Clean));
    }
    let (versions, started) = (format!("PostgreSQL {current} -> {wanted}"), Instant::now());
    let checked = if session.has_copies() {
        check_copy(session, args).await
    } else {
        check_data(session, current).await
    };
    checked.map_err(|failure| failure.hint("PostgreSQL is still running, and its data is unchanged"))?;
    if args.check {
        report(ui, &format!("{versions}: the cluster can switch online"), started);
        return Ok(Outcome::Ended(Exit::Clean));
    }
    let pause = if workspace.names_with_role("pgbouncer").is_empty() {
        "all connections are closed, and new ones fail for a few seconds"
    } else {
        "PgBouncer holds its clients for a few seconds, and direct connections are closed"
    };
    ui.print(&format!(
        "{versions}\nThe cluster keeps serving while every member prepares a copy. Do not change the schema in the meantime.\n\
         For the switch, {pause}.\n\
         All other changes in `{HACLUSTER} plan` are also applied.\n"
    ))?;
    consent::confirm_cluster_name(ui, workspace.name(), args.confirm.as_deref())?;
    let entry = HistoryEntry::start(ui, workspace, format!("upgrade --online ({versions})"));
    let exit = entry.finish_with_exit(prepare_and_switch(session, current).await)?;
    Ok(if exit == Exit::Clean { Outcome::Switched } else { Outcome::Ended(exit) })
}

/// Completes or removes the work of an interrupted run. Returns true if that run had switched.
async fn recover(session: &mut UpgradeSession<'_>) -> Result<bool, Failure> {
    let Some(record) = session.record() else { return Ok(false) };
    if record.phase == Phase::Copying {
        session.call_all("discard", &json!({})).await?;
        return session.inspect().await.map(|()| false);
    }
    session.adopt().await?;
    let current = running_version(session)?;
    if current == record.publisher && record.phase == Phase::Replicating {
        return Ok(false);
    }
    if current == *session.workspace.inventory.postgres.version {
        if current != record.publisher {
            session.finish_switch().await?;
        }
        return Ok(true);
    }
    // Going back needs only the replication, so a failed `apply` or backup must not prevent it.
    if current == record.publisher {
        return Ok(false);
    }
    Err(Failure::new(Reason::Unsafe, format!("the switch to PostgreSQL {current} is unfinished"))
        .hint(format!("set version = {current} in [postgres], and {}", retry_hint())))
}

fn running_version(session: &UpgradeSession<'_>) -> Result<u32, Failure> {
    let leader = session.states.values().find(|state| state.is_leader).ok_or_else(no_primary_error)?;
    if leader.is_paused {
        return Err(Failure::new(Reason::Unsafe, "cannot upgrade in maintenance mode")
            .hint(format!("run `{HACLUSTER} maintenance off`")));
    }
    if let Some((name, _)) = session.states.iter().find(|(_, state)| !state.is_healthy) {
        return Err(Failure::new(
            Reason::Unsafe,
            format!("cannot upgrade: PostgreSQL is not running on {name}"),
        )
        .hint(format!("check the members with `{HACLUSTER} status`")));
    }
    Ok(leader.version)
}

async fn check_data(session: &mut UpgradeSession<'_>, current: u32) -> Result<(), Failure> {
    let workspace = session.workspace;
    check_versions(workspace, current)?;
    assess(session, true).await?;
    session.call_all("check_directory", &json!({})).await?;
    packages::install(workspace, &session.hosts).await?;
    let script = Transfer::Copy.check_script(&workspace.inventory);
    session.hosts.run_checked(&session.primary, &script, SCRIPT_TIMEOUT).await?;
    Ok(())
}

/// Checks that the existing copy is the one to switch to.
async fn check_copy(session: &mut UpgradeSession<'_>, args: &UpgradeArgs) -> Result<(), Failure> {
    let wanted = *session.workspace.inventory.postgres.version;
    let is_usable = |spare: u32, phase: Phase| spare == wanted && phase != Phase::Copying;
    let Some(record) = session.record().filter(|record| is_usable(record.spare, record.phase)) else {
        let message = format!(
            "the members keep a copy from an earlier upgrade that cannot serve as PostgreSQL {wanted}"
        );
        return Err(Failure::new(Reason::Unsafe, message)
            .hint(format!("remove it with `{HACLUSTER} upgrade --discard`")));
    };
    if record.primary != session.primary {
        let message =
            format!("the copy for PostgreSQL {wanted} is on {}, which is not the primary", record.primary);
        return Err(Failure::new(Reason::Unsafe, message)
            .hint(format!("run `{HACLUSTER} switchover {}`", record.primary)));
    }
    assess(session, true).await?;
    session.call_all("check_directory", &json!({})).await?;
    packages::install(session.workspace, &session.hosts).await?;
    if args.check { session.call::<u64>("verify", json!({})).await.map(drop) } else { Ok(()) }
}

async fn prepare_and_switch(session: &mut UpgradeSession<'_>, current: u32) -> Result<Exit, Failure> {
    let (ui, started, mut stops) = (session.ui, Instant::now(), listen_for_stop_signals());
    let wanted = *session.workspace.inventory.postgres.version;
    let unchanged = format!("PostgreSQL {current} is still running, and its data is unchanged");
    let prepare = async {
        if session.record().is_none() {
            session.copy().await?;
            report(
                ui,
                &format!("{} has an upgraded copy, which receives all changes", session.primary),
                started,
            );
        }
        let tables: u64 = session.call("verify", json!({})).await?;
        report(ui, &format!("the row counts and checksums of {tables} tables match"), started);
        session.prepare_switch().await
    };
    tokio::select! {
        result = prepare => result.map_err(|failure| failure.hint(&unchanged))?,
        () = wait_for_signals(&mut stops, 1) => {
            ui.print_error(&format!("interrupted: {unchanged}; {}", retry_hint()));
            return Ok(Exit::Interrupted);
        }
    }
    // From here on, Ctrl-C is ignored: the rest takes seconds, and must not be left half done.
    let pause = session.switch().await.map_err(|failure| failure.hint(retry_hint()))?.as_secs_f64();
    let _ = ui.json(&json!({ "type": "upgraded", "from": current, "to": wanted, "pause_seconds": pause }));
    report(ui, &format!("PostgreSQL {wanted} serves; the switch took {pause:.1} s"), started);
    session.adopt().await.map_err(|failure| failure.hint(retry_hint()))?;
    report(ui, &format!("all members run PostgreSQL {wanted}"), started);
    session.finish_switch().await.map_err(|failure| failure.hint(retry_hint()))?;
    Ok(Exit::Clean)
}

/// Prints a finished step. A closed output stream must not interrupt an upgrade, so errors are ignored.
fn report(ui: &Ui, text: &str, since: Instant) {
    let _ = ui.print_success(&format!("{text} ({:.0} s)\n", since.elapsed().as_secs_f64()));
}

async fn conclude(session: &mut UpgradeSession<'_>) -> Result<Exit, Failure> {
    session.call_all("enter_phase", &json!({ "is_finished": true })).await?;
    report_rollback(session).await.map(|()| Exit::Clean)
}

/// Offers the other version's copy only if it has caught up with the running version.
async fn report_rollback(session: &mut UpgradeSession<'_>) -> Result<(), Failure> {
    let Some(record) = session.record().filter(|record| record.phase != Phase::Copying) else {
        return Ok(());
    };
    let (ui, spare) = (session.ui, record.spare);
    let checked = session.call::<()>("check_rollback", json!({})).await;
    ui.json(&json!({ "type": "upgrade_rollback", "version": spare, "is_possible": checked.is_ok() }))?;
    match checked {
        Ok(()) => ui.print_success(&format!(
            "\nPostgreSQL {spare} keeps a copy of the data on {}, which receives all writes.\n  \
             To switch to it, set version = {spare} and run `{HACLUSTER} upgrade --online`.\n  \
             Before your next schema migration, run `{HACLUSTER} upgrade --discard`: the copy can make a migration fail.\n",
            record.primary
        ))?,
        Err(failure) => {
            ui.print_error(&format!("warning: you cannot switch to PostgreSQL {spare}: {}", failure.message));
            failure.hints.iter().for_each(|hint| ui.print_error(&format!("hint: {hint}")));
        }
    }
    Ok(())
}

async fn discard(session: &mut UpgradeSession<'_>, args: &UpgradeArgs) -> Result<Outcome, Failure> {
    let (ui, workspace) = (session.ui, session.workspace);
    let Some(spare) = session.states.values().find_map(|state| Some(state.record.as_ref()?.spare)) else {
        ui.print_success("No member keeps a copy from an online upgrade.\n")?;
        return Ok(Outcome::Ended(Exit::Clean));
    };
    // No member has to run, because a restore of a broken cluster can require this command first.
    let current =
        session.states.values().map(|state| state.version).find(|version| *version != spare).unwrap_or(spare);
    let is_unfinished = session.record().is_some_and(|record| record.publisher != current);
    if is_unfinished || session.states.values().any(|state| state.version != current) {
        return Err(Failure::new(
            Reason::Unsafe,
            format!("the switch to PostgreSQL {current} is unfinished"),
        )
        .hint(retry_hint()));
    }
    ui.print(&format!(
        "Delete the data of PostgreSQL {spare} on every member. PostgreSQL {current} keeps serving.\n"
    ))?;
    consent::confirm_cluster_name(ui, workspace.name(), args.confirm.as_deref())?;
    let entry = HistoryEntry::start(ui, workspace, "upgrade --discard");
    entry.finish(session.call_all("discard", &json!({})).await)?;
    ui.print_success(&format!(
        "Deleted the data of PostgreSQL {spare}. Run `{HACLUSTER} apply` to update the extensions.\n"
    ))?;
    Ok(Outcome::Ended(Exit::Clean))
}
