//! The `hacluster` binary: passes the components to the engine, and runs the command.

use std::process::ExitCode;

fn main() -> ExitCode {
    hacluster::component::register();
    ExitCode::from(hacluster::cmd::main(std::env::args_os()).code())
}
