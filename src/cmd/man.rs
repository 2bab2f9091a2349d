//! The `man` command, which writes man pages from the help text. It needs no inventory.

use std::fs;
use std::path::Path;

use clap::CommandFactory as _;

use crate::cli::Cli;
use crate::error::{Exit, Failure, Reason};

pub(super) fn run(directory: &Path) -> Result<Exit, Failure> {
    let written =
        fs::create_dir_all(directory).and_then(|()| clap_mangen::generate_to(Cli::command(), directory));
    written.map(|()| Exit::Clean).map_err(|error| {
        Failure::new(Reason::Usage, format!("cannot write the man pages to {}: {error}", directory.display()))
    })
}
