//! Owns `fmt`: the inventory in its one layout. Must not know what that is.

use serde_json::json;

use crate::cli::Globals;
use crate::error::{Exit, Failure, Reason};
use crate::inventory::{Catalog, examine, laid_out};
use crate::plain_file::{self, MAX_FILE_BYTES};
use crate::problem::Problems;
use crate::replace::replace_file;
use crate::report::ui::Ui;

/// Codes of a file that is no TOML; other mistakes do not keep it from being laid out.
const UNREAD: &str = "HAC-E00";

pub(super) fn run(ui: &Ui, globals: &Globals, check: bool) -> Result<Exit, Failure> {
    let file = &globals.file;
    let (_, mut problems) = examine(file, Catalog::built_in());
    problems.retain(|problem| problem.code.starts_with(UNREAD));
    Problems::check(problems)?;
    let failed = |what: &str| Failure::new(Reason::Internal, format!("{} {what}", file.display()));
    let old = plain_file::read_text(file, MAX_FILE_BYTES)
        .map_err(|error| failed(&format!("cannot be read: {error}")))?;
    let new = laid_out(&old);
    let values = |text: &str| toml::from_str::<toml::Table>(text.trim_start_matches('\u{feff}')).ok();
    if values(&old) != values(&new) {
        return Err(failed("would get other values: nothing was written"));
    }
    let changes = old != new;
    ui.json(&json!({ "type": "layout", "file": file, "changes": changes }))?;
    if !changes {
        ui.print_success(&format!("{} is laid out well.\n", file.display()))?;
        return Ok(Exit::Clean);
    }
    if check {
        ui.print(&format!("{} is laid out otherwise: `hacluster fmt` mends that.", file.display()))?;
        return Ok(Exit::Differs);
    }
    replace_file(file, &new).map_err(|error| failed(&format!("cannot be written: {error}")))?;
    ui.print_success(&format!("{} is laid out anew.\n", file.display()))?;
    Ok(Exit::Clean)
}
