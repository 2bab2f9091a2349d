//! Loading and validation of playbooks.
//!
//! A [`Playbook`] lists the [`Step`]s of one component, with its templates and expressions still
//! unrendered. The `expand` module later turns the steps into resources for each node. The settings,
//! ports and validation rules in the same file are read by `inventory::declaration`.
//!
//! [`files`] collects the built-in playbooks and the user's files. [`read()`] translates deprecated names,
//! parses each file, applies the patches, and checks the references between playbooks. In the result,
//! step names are unique within a playbook, and every reference to a step, playbook or role is valid.
//!
//! The steps of a built-in playbook are parsed on first use, to shorten the start-up time.

mod check;
mod alert_effect;
mod dashboard;
mod data;
mod data_order;
mod model;
mod monitoring;
mod namesakes;
mod local_inputs;
mod output;
mod patch;
mod read;
mod step_aliases;
mod step_tables;
mod unit_files;
pub(crate) mod yaml;
pub mod lint;
pub mod resource;
pub mod render;
pub mod group;
pub mod expand;

pub use alert_effect::Effect;
pub use dashboard::{DASHBOARD_CODE, Dashboard};
pub use data::{CopyMethod, DATA_BACKUP, DATA_CODE, DataDeclaration};
pub use local_inputs::{LocalFile, LocalInputs, LocalListener};
pub use model::{Diagnosis, Experimental, Once, PackageList, Phase, Playbook, Step, StepKind};
pub use monitoring::{Alert, MONITORING_CODE, Monitoring, Target};
pub use output::OutputDeclaration;

use std::path::Path;

use crate::base::builtin::{self, SourceFiles};
use crate::base::plain_file::{self, MAX_FILE_BYTES};
use crate::base::problem::{Problem, Problems};
use crate::base::span::Source;
use crate::inventory::namesake::replaced_playbooks;
use crate::inventory::{Catalog, decode};

/// Returns the text of every playbook and patch, and the errors of unreadable files.
///
/// A copy of a built-in playbook in `overrides` replaces the original. A patch or a namesake never does.
/// `templates` is the user's template directory.
pub fn files(overrides: Option<&Path>, templates: Option<&Path>) -> (SourceFiles, Vec<Problem>) {
    let (mut files, mut problems, mut custom) = (builtin::playbooks(), Vec::new(), Vec::new());
    let has_template = |name: &str| templates.is_some_and(|dir| dir.join(name).exists());
    let user_files = overrides.and_then(|dir| dir.read_dir().ok()).into_iter().flatten().flatten();
    for path in user_files.map(|entry| entry.path()) {
        let name = path.file_name().map_or_default(|n| n.to_string_lossy().into_owned());
        let display_path = path.display().to_string();
        if path.extension().is_none_or(|extension| !extension.eq_ignore_ascii_case("toml")) {
            continue;
        }
        let text = plain_file::read_limited(&path, MAX_FILE_BYTES)
            .map_err(|why| Problem::unread(display_path.clone(), &why));
        match text.and_then(|bytes| decode(&display_path, &bytes).map(str::to_owned)) {
            Ok(text) => {
                let source = Source::normalized(display_path, &text);
                if patch::is_patch(&source) {
                    custom.push((name, source));
                    continue;
                }
                for replaced in
                    replaced_playbooks(name.trim_end_matches(".toml"), &source.text, &has_template)
                {
                    files.remove(&format!("{replaced}.toml"));
                }
                custom.push((name, source));
            }
            // Skip hidden files, which editors use for their locks and temporary copies.
            Err(_) if name.starts_with('.') => {}
            Err(problem) => problems.push(problem),
        }
    }
    for (name, source) in custom {
        if let Some(built_in) = files.insert(name.clone(), source).filter(|other| other.is_built_in) {
            files.insert(format!("{name} (built-in)"), built_in);
        }
    }
    (files, problems)
}

/// Parses and checks all playbooks in `files`, and applies the patches among them.
pub fn read(files: &SourceFiles) -> Result<Vec<Playbook>, Problems> {
    let mut playbooks = Vec::new();
    let mut problems = Vec::new();
    let (patches, sources): (Vec<_>, Vec<_>) = files.values().partition(|source| patch::is_patch(source));
    for source in sources {
        let lazy = source.is_built_in.then(|| read::read_playbook_lazily(source)).flatten();
        match lazy.map_or_else(|| read::read_playbook(source), Ok) {
            Ok(playbook) => playbooks.push(playbook),
            Err(Problems(mut more)) => problems.append(&mut more),
        }
    }
    let found = Catalog::find_namesakes(files);
    for namesake in &found {
        namesakes::separate(&mut playbooks, namesake);
    }
    // Apply patches only if all playbooks were read. Patching an unreadable playbook would add a misleading
    // error.
    if problems.is_empty() {
        let failed = patches.into_iter().filter_map(|source| patch::apply(source, &mut playbooks).err());
        problems.extend(failed.flat_map(|Problems(more)| more));
    }
    problems.extend(check::check_roles(&playbooks));
    problems.extend(check::check_references(&playbooks));
    problems.extend(check::check_groups(&playbooks));
    Problems::check(problems)?;
    if found.iter().all(|namesake| namesake.name != DATA_BACKUP) {
        data_order::order_around_backups(&mut playbooks);
    }
    Ok(playbooks)
}

/// Returns the built-in playbooks.
pub fn built_in() -> Result<Vec<Playbook>, Problems> {
    read(&builtin::playbooks())
}

/// Parses a single playbook, without checking its references to other playbooks.
pub fn parse(source: &std::sync::Arc<Source>) -> Result<Playbook, Problems> {
    let playbook = read::read_playbook(source)?;
    Problems::check(check::check_roles(std::slice::from_ref(&playbook)))?;
    Problems::check(check::check_groups(std::slice::from_ref(&playbook)))?;
    Ok(playbook)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lazy_and_eager_parsing_give_the_same_playbook() {
        for (name, source) in builtin::playbooks() {
            let eager = read::read_playbook(&source).unwrap_or_else(|problems| panic!("{problems}"));
            let lazy =
                read::read_playbook_lazily(&source).unwrap_or_else(|| panic!("{name}: no header found"));
            assert_eq!(lazy.steps().len(), eager.steps().len(), "{name}");
            assert!(format!("{lazy:?}") == format!("{eager:?}"), "{name}");
        }
    }
}
