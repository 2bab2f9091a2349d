//! `node add`: appends a node to the inventory and trusts its host key.
//!
//! Also holds the helpers that validate and write an edited inventory for other commands.

pub(crate) mod candidates;
pub(crate) mod drain;
pub(crate) mod remove;
mod leaving;
pub(crate) mod args;

use std::path::Path;
use std::sync::Arc;

use super::hosts;
use crate::base::printed_command::HACLUSTER;
use crate::base::replace::replace_file;
use crate::base::shell::quote;
use crate::base::span::Source;
use crate::cmd::hosts::args::HostsCommand;
use crate::cmd::node::args::AddArgs;
use crate::inventory::{Inventory, node_block};
use crate::project::options::Globals;
use crate::project::user_files;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;

pub(super) fn add(ui: &Ui, globals: &Globals, args: &AddArgs) -> Result<Exit, Failure> {
    let (file, name) = (&globals.file, &args.name);
    let file_name = file.display();
    let inventory = user_files::inventory(globals)?;
    if inventory.hosts().iter().any(|host| host.name == *name) {
        let failure = Failure::new(Reason::Usage, format!("{name} is already in {file_name}"));
        return Err(
            failure.hint(format!("to trust the node's host key, run `{HACLUSTER} hosts trust {name}`"))
        );
    }
    let mut block = node_block(name, args.address, &args.role);
    block.extend(args.ssh_host.iter().map(|host| format!("ssh_host = {}\n", toml_edit::Value::from(host))));
    let Some(text) = inventory.with_node(&block) else {
        let message =
            format!("cannot add {name}: {file_name} does not use [[node]] tables; nothing was changed");
        return Err(Failure::new(Reason::Usage, message).hint(format!("add the node manually:\n{block}")));
    };
    let source = inventory.source();
    let added = text.len() - source.text.len();
    let at = text.find(&block).map_or(0, |at| at + block.len() - added);
    let change = InventoryEdit { offset: at, added, removed: 0 };
    write_inventory(&inventory, file, &text, &format!("with {name}"))
        .map_err(|failure| add_even_votes_hint(change.map_spans_to_original(source, failure), args))?;
    ui.print_success(&format!("Added a node to {file_name}:\n\n{block}\n"))?;
    let trust = format!("`{HACLUSTER} hosts trust {name}`");
    let add_trust_hint = |failure: Failure| {
        failure.hint(format!(
            "{name} was added to {file_name}, but its host key is not trusted yet; run {trust}"
        ))
    };
    let exit = hosts::run(ui, globals, &HostsCommand::Trust(args.trust())).map_err(add_trust_hint)?;
    ui.print_success(&match exit {
        Exit::Clean => format!("Next: `{HACLUSTER} plan`, then `{HACLUSTER} apply`.\n"),
        _ => format!("Next: {trust} once the node is reachable, then `{HACLUSTER} plan`.\n"),
    })?;
    Ok(exit)
}

/// An insertion or deletion in the inventory text: its byte offset and the number of bytes added
/// and removed.
pub(super) struct InventoryEdit {
    pub(super) offset: usize,
    pub(super) added: usize,
    pub(super) removed: usize,
}

impl InventoryEdit {
    /// Maps the spans of problems in the edited text back to the unchanged file, where the user can
    /// find them. A problem that points into the added bytes keeps its location in the edited text.
    pub(super) fn map_spans_to_original(&self, file: &Arc<Source>, mut failure: Failure) -> Failure {
        let original_offset = |at: usize| match at {
            at if at < self.offset => Some(at),
            at if at >= self.offset + self.added => Some(at - self.added + self.removed),
            _ => None,
        };
        for problem in failure.problems.iter_mut().filter(|problem| problem.source.name == file.name) {
            let labels = problem.labels.iter().map(|(span, label)| {
                let start = original_offset(span.start)?;
                Some((start..start + span.len(), label.clone()))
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
pub(super) fn write_inventory(
    inventory: &Inventory,
    file: &Path,
    text: &str,
    change: &str,
) -> Result<(), Failure> {
    validate_edit(inventory, text, change)?;
    let file_name = file.display();
    let failed = |error| Failure::new(Reason::Internal, format!("cannot write {file_name}: {error}"));
    replace_file(file, text).map_err(failed)
}

/// Fails if the edited inventory `text` is invalid. `change` describes the edit in the error, for
/// example "without node3".
pub(super) fn validate_edit(inventory: &Inventory, text: &str, change: &str) -> Result<(), Failure> {
    let file_name = &inventory.source().name;
    let invalid = |problems| Failure {
        message: format!("{file_name} would be invalid {change}; nothing was changed"),
        ..Failure::from(problems)
    };
    inventory.edited(text).map(drop).map_err(invalid)
}

/// Suggests `--role=-etcd` if the new node would make the number of etcd votes even.
fn add_even_votes_hint(failure: Failure, args: &AddArgs) -> Failure {
    let has_even_votes = failure.problems.iter().any(|problem| problem.code == "HAC-E042");
    if !has_even_votes || args.role.iter().any(|role| role == "-etcd") {
        return failure;
    }
    let options: String = (args.ssh_host.iter().map(|host| format!(" --ssh-host {}", quote(host))))
        .chain(args.fingerprint.iter().map(|fingerprint| format!(" --fingerprint {}", quote(fingerprint))))
        .chain(args.accept_new.then(|| " --accept-new".to_owned()))
        .chain(args.role.iter().map(|role| format!(" --role={}", quote(role))))
        .collect();
    failure.hint(format!(
        "to add the node without an etcd member, run `{HACLUSTER} node add {} {}{options} --role=-etcd`",
        args.name, args.address
    ))
}
