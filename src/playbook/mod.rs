//! Owns playbooks: the built-in ones, the user's own, and how they are read.
//! Must not know hosts.

mod check;
mod model;
mod patch;
mod read;
mod step_aliases;

pub use model::{Cause, Once, PackageList, Phase, Playbook, Step, StepKind};

use std::path::Path;

use crate::alias::{Aliases, Scope};
use crate::builtin::{self, SourceFiles};
use crate::inventory::decode;
use crate::plain_file::{self, MAX_FILE_BYTES};
use crate::problem::{Problem, Problems};
use crate::span::Source;

/// Returns the text of every playbook and patch, and the errors of unreadable files.
///
/// A playbook in `overrides` replaces the built-in file of the same name. A patch never does.
pub fn files(overrides: Option<&Path>) -> (SourceFiles, Vec<Problem>) {
    let (mut files, mut problems) = (builtin::playbooks(), Vec::new());
    let own = overrides.and_then(|dir| dir.read_dir().ok()).into_iter().flatten().flatten();
    for path in own.map(|entry| entry.path()) {
        let name = path.file_name().map(|n| n.to_string_lossy().into_owned()).unwrap_or_default();
        let shown = path.display().to_string();
        if path.extension().is_none_or(|ending| ending != "toml") {
            continue;
        }
        let text = plain_file::read_limited(&path, MAX_FILE_BYTES)
            .map_err(|why| Problem::unread(shown.clone(), &why));
        match text.and_then(|bytes| decode(&shown, &bytes).map(str::to_owned)) {
            Ok(text) => {
                let source = Source::normalized(shown, &text);
                let is_patch = patch::is_patch(&source);
                let name = if is_patch { name } else { current_file_name(name) };
                if let Some(built_in) = files.insert(name.clone(), source).filter(|_| is_patch) {
                    files.insert(format!("{name} (built-in)"), built_in);
                }
            }
            // Editors keep locks and half-written files there.
            Err(_) if name.starts_with('.') => {}
            Err(problem) => problems.push(problem),
        }
    }
    (files, problems)
}

/// A copy of a built-in playbook still replaces it after the built-in one is renamed.
fn current_file_name(name: String) -> String {
    let new = Aliases::built_in().replacement(Scope::Playbook, name.trim_end_matches(".toml"));
    new.map_or(name, |new| format!("{new}.toml"))
}

/// The steps of all playbooks.
pub fn read(files: &SourceFiles) -> Result<Vec<Playbook>, Problems> {
    let mut playbooks = Vec::new();
    let mut problems = Vec::new();
    let (patches, sources): (Vec<_>, Vec<_>) = files.values().partition(|source| patch::is_patch(source));
    for source in sources {
        let lazy = source.is_built_in.then(|| read::lazily(source)).flatten();
        match lazy.map_or_else(|| read::playbook(source), Ok) {
            Ok(playbook) => playbooks.push(playbook),
            Err(Problems(mut more)) => problems.append(&mut more),
        }
    }
    // A patch of a playbook that could not be read would only add a misleading error.
    if problems.is_empty() {
        let failed = patches.into_iter().filter_map(|source| patch::apply(source, &mut playbooks).err());
        problems.extend(failed.flat_map(|Problems(more)| more));
    }
    problems.extend(check::roles(&playbooks));
    problems.extend(check::references(&playbooks));
    Problems::check(problems)?;
    Ok(playbooks)
}

/// Those that come with the program.
pub fn built_in() -> Result<Vec<Playbook>, Problems> {
    read(&builtin::playbooks())
}

/// Reads one playbook from text, for tests and `validate`.
pub fn parse(source: &std::sync::Arc<Source>) -> Result<Playbook, Problems> {
    let playbook = read::playbook(source)?;
    Problems::check(check::roles(std::slice::from_ref(&playbook)))?;
    Ok(playbook)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_built_in_playbook_is_the_same_whenever_its_steps_are_read() {
        for (name, source) in builtin::playbooks() {
            let whole = read::playbook(&source).unwrap_or_else(|problems| panic!("{problems}"));
            let lazy = read::lazily(&source).unwrap_or_else(|| panic!("{name}: its header is not found"));
            assert_eq!(lazy.steps().len(), whole.steps().len(), "{name}");
            assert!(format!("{lazy:?}") == format!("{whole:?}"), "{name}");
        }
    }
}
