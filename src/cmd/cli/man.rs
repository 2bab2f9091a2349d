//! The `man` command, which writes man pages from the help text. It needs no inventory.

use std::fs;
use std::path::Path;

use clap::CommandFactory as _;

use crate::cmd::cli::Cli;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;

pub(crate) fn run(ui: &Ui, directory: &Path) -> Result<Exit, Failure> {
    let written =
        fs::create_dir_all(directory).and_then(|()| clap_mangen::generate_to(Cli::command(), directory));
    written.map_err(|error| {
        Failure::new(Reason::Usage, format!("cannot write the man pages to {}: {error}", directory.display()))
    })?;
    ui.json(&serde_json::json!({ "type": "man", "directory": directory }))?;
    ui.print_success(&format!("Wrote the man pages to {}.\n", directory.display()))?;
    Ok(Exit::Clean)
}
