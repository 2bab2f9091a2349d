//! The `hacluster` binary: passes the built-in files and the components to the engine, and runs the command.

#![forbid(unsafe_code)]

use std::process::ExitCode;

use include_dir::{Dir, include_dir};

static PLAYBOOKS: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/playbooks");
static TEMPLATES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/templates");
static NODE: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/node");

fn main() -> ExitCode {
    hacluster::base::builtin::register(&[
        ("playbooks", &PLAYBOOKS),
        ("templates", &TEMPLATES),
        ("node", &NODE),
    ]);
    hacluster::component::register();
    ExitCode::from(hacluster::cmd::main(std::env::args_os()).code())
}
