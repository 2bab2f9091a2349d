//! The `completions` command, which prints a shell completion script. It needs no inventory.

use clap::CommandFactory as _;
use clap_complete::Shell;

use crate::cmd::cli::Cli;
use crate::report::error::{Exit, Failure};
use crate::report::ui::Ui;

pub(crate) fn run(ui: &Ui, shell: Shell) -> Result<Exit, Failure> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "hacluster", &mut script);
    ui.write(&String::from_utf8_lossy(&script))?;
    Ok(Exit::Clean)
}
