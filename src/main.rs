//! The `hacluster` binary: passes the arguments to the library and returns its exit code.

use std::process::ExitCode;

fn main() -> ExitCode {
    ExitCode::from(hacluster::cmd::main(std::env::args_os()).code())
}
