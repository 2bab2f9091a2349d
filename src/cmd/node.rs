//! `node add`: appends a node to the inventory and trusts its host key.
//!
//! Also holds the helpers that validate and write an edited inventory for other commands.

use std::path::Path;
use std::sync::Arc;

use super::{beside, hosts};
use crate::cli::{AddArgs, Globals, HostsCommand};
use crate::error::{Exit, Failure, Reason};
use crate::inventory::{Inventory, node_block};
use crate::replace::replace;
use crate::report::ui::Ui;
use crate::span::Source;

pub(super) fn add(ui: &Ui, globals: &Globals, args: &AddArgs) -> Result<Exit, Failure> {
    let (file, name) = (&globals.file, &args.name);
    let shown = file.display();
    let inventory = beside::inventory(globals)?;
    if inventory.hosts().iter().any(|host| host.name == *name) {
        let failure = Failure::new(Reason::Usage, format!("{name} is already in {shown}"));
        return Err(failure.hint(format!("to trust its host key, run `hacluster hosts trust {name}`")));
    }
    let block = node_block(name, args.address, &args.role);
    let Some(text) = inventory.with_node(&block) else {
        let message = format!("cannot add {name}: {shown} does not use [[node]] tables; nothing was changed");
        return Err(Failure::new(Reason::Usage, message).hint(format!("add the node manually:\n{block}")));
    };
    let source = inventory.source();
    let added = text.len() - source.text.len();
    let at = text.find(&block).map_or(0, |at| at + block.len() - added);
    let change = Edit { at, added, taken: 0 };
    write(&inventory, file, &text, &format!("with {name}"))
        .map_err(|failure| even(change.in_file(source, failure), args))?;
    ui.done(&format!("Added a node to {shown}:\n\n{block}\n"))?;
    let trust = format!("`hacluster hosts trust {name}`");
    let later = |failure: Failure| {
        failure.hint(format!("{name} was added to {shown}, but its host key is not trusted yet; run {trust}"))
    };
    let exit = hosts::run(ui, globals, &HostsCommand::Trust(args.trust())).map_err(later)?;
    ui.done(&match exit {
        Exit::Clean => "Next: `hacluster plan`, then `hacluster apply`.\n".to_owned(),
        _ => format!("Next: {trust} once the node is reachable, then `hacluster plan`.\n"),
    })?;
    Ok(exit)
}

/// An insertion or deletion in the inventory text: its byte offset and the number of bytes added
/// and removed.
pub(super) struct Edit {
    pub(super) at: usize,
    pub(super) added: usize,
    pub(super) taken: usize,
}

impl Edit {
    /// Maps the spans of problems in the edited text back to the unchanged file, where the user can
    /// find them. A problem that points into the added bytes keeps its location in the edited text.
    pub(super) fn in_file(&self, file: &Arc<Source>, mut failure: Failure) -> Failure {
        let home = |at: usize| match at {
            at if at < self.at => Some(at),
            at if at >= self.at + self.added => Some(at - self.added + self.taken),
            _ => None,
        };
        for problem in &mut failure.problems {
            let labels = problem.labels.iter().map(|(span, said)| {
                let start = home(span.start)?;
                Some((start..start + span.len(), said.clone()))
            });
            if let Some(labels) = labels.collect() {
                problem.labels = labels;
                problem.source = Arc::clone(file);
            }
        }
        failure
    }
}

/// Validates the edited inventory `text` and writes it to `file`.
pub(super) fn write(inventory: &Inventory, file: &Path, text: &str, how: &str) -> Result<(), Failure> {
    check(inventory, text, how)?;
    let shown = file.display();
    let failed = |error| Failure::new(Reason::Internal, format!("cannot write {shown}: {error}"));
    replace(file, text).map_err(failed)
}

/// Fails if the edited inventory `text` is invalid. `change` describes the edit in the error, for
/// example "without node3".
pub(super) fn check(inventory: &Inventory, text: &str, how: &str) -> Result<(), Failure> {
    let shown = &inventory.source().name;
    let wrong = |problems| Failure {
        message: format!("{shown} would be invalid {how}; nothing was changed"),
        ..Failure::from(problems)
    };
    inventory.edited(text).map(drop).map_err(wrong)
}

/// Suggests `--role=-etcd` if the new node would make the number of etcd votes even.
fn even(failure: Failure, args: &AddArgs) -> Failure {
    let votes = failure.problems.iter().any(|problem| problem.code == "HAC-E042");
    if !votes || args.role.iter().any(|role| role == "-etcd") {
        return failure;
    }
    failure.hint(format!(
        "to add the node without an etcd member, run `hacluster node add {} {} --role=-etcd`",
        args.name, args.address
    ))
}
