//! `rollback`: restores the inventory of an earlier run and applies it.

use std::path::{Path, PathBuf};

use clap::Args;

use super::{apply, consent, node};
use crate::base::printed_command::HACLUSTER;
use crate::base::replace::replace_file;
use crate::cmd::apply::args::ApplyArgs;
use crate::exec::PastRun;
use crate::inventory::Inventory;
use crate::project::options::Globals;
use crate::project::state_dir::recorded_runs;
use crate::project::user_files;
use crate::report::diff::unified;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;

/// Undo the last apply, or return to an earlier run's inventory.
///
/// Shows how cluster.toml changes, asks for confirmation, saves the current file as
/// cluster.toml.old, and applies. Custom playbooks and templates, secrets and data are not rolled
/// back.
#[derive(Debug, Args)]
pub(crate) struct RollbackArgs {
    /// A run listed by `history` [default: the run before the last change of settings].
    #[arg(value_name = "RUN")]
    pub(crate) run: Option<String>,
    /// Do not ask for confirmation.
    #[arg(short = 'y', long)]
    pub(crate) auto_approve: bool,
}

pub(super) fn run(ui: &Ui, globals: &Globals, run: Option<&str>, yes: bool) -> Result<Exit, Failure> {
    let inventory = user_files::inventory(globals)?;
    check_single_file(&inventory)?;
    let (file, current) = (&globals.file, &inventory.source().text);
    let mut past = recorded_runs(file, &inventory.cluster.name)?;
    past.retain(|past| !past.text.is_empty());
    let target = run.map_or_else(|| before_last_change(&past), |run| find_run(&past, run))?;
    ui.print(&format!("Rolling back to the inventory of run {}.\n", target.run))?;
    if !target.failed.is_empty() || target.seconds.is_none() {
        ui.note(&format!("That run did not complete. To choose another run, see `{HACLUSTER} history`."));
    }
    let options =
        ApplyArgs { auto_approve: yes, ..ApplyArgs::for_command(format!("rollback {}", target.run)) };
    if target.text == *current {
        return apply::run(ui, globals, &options);
    }
    overwrite_inventory(ui, &inventory, file, &target.text, yes)?;
    apply::run(ui, globals, &options).or_else(|failure| {
        replace_file(file, &std::fs::read_to_string(backup_path(file))?)?;
        Err(failure.hint(format!("{} has its previous content again", file.display())))
    })
}

fn backup_path(file: &Path) -> PathBuf {
    file.with_extension("toml.old")
}

fn overwrite_inventory(
    ui: &Ui,
    inventory: &Inventory,
    file: &Path,
    text: &str,
    is_approved: bool,
) -> Result<(), Failure> {
    inventory.edited(text).map_err(|problems| {
        Failure::from(problems).hint("that inventory is no longer valid; restore it from git, and follow the upgrade steps in the changelog")
    })?;
    let (file_name, saved) = (file.display(), backup_path(file));
    ui.print(&format!("{file_name} changes as follows:\n\n{}\n", unified(&inventory.source().text, text)))?;
    if !is_approved {
        consent::confirm_yes(ui, &format!("Overwrite {file_name}?"))?;
    }
    std::fs::copy(file, &saved).map_err(|error| {
        Failure::new(Reason::Internal, format!("cannot write {}: {error}", saved.display()))
    })?;
    node::write_inventory(inventory, file, text, "after the rollback")?;
    Ok(ui.print_success(&format!(
        "Restored {file_name}. Its previous content is in {}.\n\n",
        saved.display()
    ))?)
}

/// Fails if the inventory has a base file, because restoring that file would change other environments too.
fn check_single_file(inventory: &Inventory) -> Result<(), Failure> {
    let Some(base) = inventory.base() else { return Ok(()) };
    let message = format!("cannot roll back {}: it extends {}", inventory.source().name, base.name);
    Err(Failure::new(Reason::Usage, message)
        .hint(format!("revert the change in git and run `{HACLUSTER} apply`; `{HACLUSTER} history` shows the commit of each run")))
}

fn find_run<'a>(past: &'a [PastRun], run: &str) -> Result<&'a PastRun, Failure> {
    let found = past.iter().find(|past| past.run == run);
    let failure = || not_found(format!("no inventory is recorded for run {run}"));
    // The ID of a run starts with its date.
    if run.starts_with(char::is_alphabetic) {
        return Err(failure().hint(format!("for an application, run `{HACLUSTER} app rollback {run}`")));
    }
    found.ok_or_else(failure)
}

/// Returns the newest run whose settings differ from those of the last run.
///
/// The inventory on disk is ignored, because it may have been edited since. A run that failed without
/// changing anything is skipped, because its settings never took effect.
fn before_last_change(past: &[PastRun]) -> Result<&PastRun, Failure> {
    let Some((last, earlier)) = past.split_last() else {
        return Err(not_found("nothing to roll back: no apply is recorded on this machine".to_owned()));
    };
    let took_effect = |past: &&PastRun| past.changed > 0 || past.failed.is_empty();
    let found = earlier.iter().filter(took_effect).rfind(|past| !has_same_settings(&past.text, &last.text));
    found.ok_or_else(|| {
        not_found(
            "nothing to roll back: no earlier run on this machine applied different settings".to_owned(),
        )
        .hint(format!("to discard edits that were not applied, run `{HACLUSTER} rollback {}`", last.run))
    })
}

/// Compares two inventories, ignoring comments and layout.
fn has_same_settings(one: &str, other: &str) -> bool {
    match (one.parse::<toml::Table>(), other.parse::<toml::Table>()) {
        (Ok(one), Ok(other)) => one == other,
        _ => one == other,
    }
}

fn not_found(message: String) -> Failure {
    Failure::new(Reason::Usage, message)
        .hint(format!("`{HACLUSTER} history` lists the runs; git may have older versions of the inventory"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn runs(texts: &[&str]) -> Vec<PastRun> {
        let run = |(index, text): (usize, &&str)| PastRun {
            run: index.to_string(),
            text: (*text).to_owned(),
            changed: 1,
            ..PastRun::default()
        };
        texts.iter().enumerate().map(run).collect()
    }

    #[test]
    fn the_last_change_of_settings_is_undone() {
        let target = |texts: &[&str]| before_last_change(&runs(texts)).ok().map(|past| past.run.clone());
        assert_eq!(target(&["a = 1", "a = 2", "a = 3"]).unwrap(), "1");
        assert_eq!(target(&["a = 1", "a = 2", "a = 2", "a=2 # a comment"]).unwrap(), "0");
        assert_eq!(target(&["a = 1", "a = 1"]), None);
        assert_eq!(target(&[]), None);
    }

    #[test]
    fn a_run_that_only_failed_is_not_a_target() {
        let mut past = runs(&["a = 1", "a = 2", "a = 3"]);
        (past[1].changed, past[1].failed) = (0, vec!["n1/unit:a".to_owned()]);
        assert_eq!(before_last_change(&past).unwrap().run, "0");
        assert_eq!(before_last_change(&past[..2]).unwrap().run, "0");
        assert_eq!(find_run(&past, "1").unwrap().text, "a = 2");
        assert!(find_run(&past, "9").is_err());
    }
}
