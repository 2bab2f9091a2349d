//! Entry points that read and validate an inventory from a file or from bytes. All problems are reported
//! together.

use std::path::Path;

use super::catalog::Catalog;
use super::document;
use super::file::{Inventory, OPEN_CHOICE};
use crate::base::plain_file::{self, MAX_FILE_BYTES};
use crate::base::printed_command::HACLUSTER;
use crate::base::problem::{Problem, Problems, Severity};

/// Reads an inventory that may have errors. Returns the readable part, which holds the warnings, and all
/// errors.
pub fn examine(path: &Path, catalog: &'static Catalog) -> (Option<Inventory>, Vec<Problem>) {
    let name = path.display().to_string();
    match plain_file::read_prefix(path, MAX_FILE_BYTES) {
        Ok(bytes) => split_warnings(document::read(&name, &bytes, catalog)),
        Err(error) => {
            let problem = Problem::unread(name, &error)
                .help(format!("create an inventory with `{HACLUSTER} init`, or select one with --file FILE"));
            (None, vec![problem])
        }
    }
}

/// Reads and validates an inventory file.
pub fn load(path: &Path, catalog: &'static Catalog) -> Result<Inventory, Problems> {
    into_result(examine(path, catalog))
}

/// Parses and validates `bytes` against the built-in playbooks. `name` is the file name in messages.
pub fn parse(name: &str, bytes: &[u8]) -> Result<Inventory, Problems> {
    into_result(checked(name, bytes, Catalog::built_in()))
}

impl Inventory {
    /// Parses and validates an edited version of this inventory's text.
    pub fn edited(&self, text: &str) -> Result<Self, Problems> {
        into_result(checked(&self.source().name, text.as_bytes(), self.catalog))
    }
}

pub(super) fn checked(
    name: &str,
    bytes: &[u8],
    catalog: &'static Catalog,
) -> (Option<Inventory>, Vec<Problem>) {
    split_warnings(document::read(name, bytes, catalog))
}

/// Moves the open choices, and the warnings that are not acknowledged, into the inventory. Returns the errors.
fn split_warnings(
    (mut inventory, problems): (Option<Inventory>, Vec<Problem>),
) -> (Option<Inventory>, Vec<Problem>) {
    let (mut errors, mut warnings): (Vec<_>, Vec<_>) =
        problems.into_iter().partition(|problem| problem.severity == Severity::Error);
    if let Some(inventory) = &mut inventory {
        warnings.retain(|warning| !inventory.acknowledges(warning));
        inventory.warnings = sorted(warnings);
        inventory.open_choices = errors.extract_if(.., |error| error.code == OPEN_CHOICE).collect();
    }
    (inventory, errors)
}

fn sorted(warnings: Vec<Problem>) -> Vec<Problem> {
    Problems::check(warnings).unwrap_or_default()
}

fn into_result((inventory, mut errors): (Option<Inventory>, Vec<Problem>)) -> Result<Inventory, Problems> {
    match inventory {
        Some(inventory) if errors.is_empty() => Ok(inventory),
        inventory => {
            errors.extend(inventory.into_iter().flat_map(|inventory| inventory.warnings));
            Err(Problems::check(errors).map_or_else(|problems| problems, Problems))
        }
    }
}
