//! Environments: an inventory that names a base file in `cluster.extends` and overrides part of it.
//!
//! Tables are merged key by key, and any other value replaces the value of the base file. That includes a
//! list of tables such as `[[node]]`. Both files are read as one joined `Source`, so that every value keeps
//! a span in the file that sets it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use toml::de::{DeTable, DeValue};
use toml::{Spanned, Table, Value};

use crate::base::plain_file::{self, MAX_FILE_BYTES};
use crate::base::problem::Problem;
use crate::base::span::Source;

const CODE: &str = "HAC-E243";

/// Returns the value of `cluster.extends`, if it is a string.
pub(super) fn extends<'d>(document: &'d DeTable<'_>) -> Option<Spanned<&'d str>> {
    let value = document.get("cluster")?.get_ref().get("extends")?;
    Some(Spanned::new(value.span(), value.get_ref().as_str()?))
}

/// Returns the path of the base file of the inventory `file`, without validating either file.
pub fn base_file_of(file: &Path) -> Option<PathBuf> {
    let text = plain_file::read_text(file, MAX_FILE_BYTES).ok()?;
    let (document, _) = DeTable::parse_recoverable(&text);
    Some(file.with_file_name(extends(document.get_ref())?.get_ref()))
}

/// Returns the name and the content of the base file that `overlay` names in `extends`.
pub(super) fn read(overlay: &Arc<Source>, extends: &Spanned<&str>) -> Result<(String, Vec<u8>), Problem> {
    let path = Path::new(&overlay.name).with_file_name(extends.get_ref());
    let name = path.display().to_string();
    let problem = |message: String| {
        Problem::error(overlay, CODE, extends.span(), message)
            .help("write the path of a .toml file, relative to the directory of this file")
    };
    // Errors quote the lines of the base file, so it must not be just any file of this machine.
    if path.extension().is_none_or(|extension| extension != "toml") {
        return Err(problem(format!("the base file {name} is not a .toml file")));
    }
    match plain_file::read_prefix(&path, MAX_FILE_BYTES) {
        Ok(bytes) => Ok((name, bytes)),
        Err(error) => Err(problem(format!("cannot read the base file {name}: {error}"))),
    }
}

/// Returns an error if the base file names a base file itself.
pub(super) fn nesting_problem(base: &Arc<Source>, document: &DeTable<'_>) -> Option<Problem> {
    let problem =
        Problem::error(base, CODE, extends(document)?.span(), "a base file cannot extend another file");
    Some(problem.help("move the shared settings into one base file, and remove `extends` from it"))
}

/// Returns the text of the base file at the offset that it has in `joined`, preceded only by spaces.
pub(super) fn padded_text(joined: &Source, base: &Source) -> String {
    let text = plain_file::without_bom(&base.text);
    " ".repeat(joined.text.len() - text.len()) + text
}

/// Adds to `overlay` the values of `base` that it does not override.
pub(super) fn inherit<'t>(overlay: &mut DeTable<'t>, base: DeTable<'t>) {
    for (key, value) in base {
        let Some(own) = overlay.get_mut(key.get_ref().as_ref()) else {
            overlay.insert(key, value);
            continue;
        };
        if let (DeValue::Table(own), DeValue::Table(inherited)) = (own.get_mut(), value.into_inner()) {
            inherit(own, inherited);
        }
    }
}

/// Returns one inventory with the settings of both files, or `None` if either is not valid TOML.
pub(super) fn merged_text(overlay: &Source, base: &Source) -> Option<String> {
    let parse = |source: &Source| plain_file::without_bom(&source.text).parse::<Table>().ok();
    let mut merged = parse(base)?;
    override_values(&mut merged, parse(overlay)?);
    merged.get_mut("cluster")?.as_table_mut()?.remove("extends");
    toml::to_string(&merged).ok()
}

fn override_values(base: &mut Table, overlay: Table) {
    for (key, value) in overlay {
        match (base.get_mut(&key), value) {
            (Some(Value::Table(inherited)), Value::Table(own)) => override_values(inherited, own),
            (_, value) => drop(base.insert(key, value)),
        }
    }
}
