//! Selects, and if necessary builds, the hacluster binary that the drills test.

use std::env;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use crate::command::{Result, TimedCommand};
use crate::lab::{repository_root, seconds};
use crate::tier::Tier;

const DEBUG_BINARY: &str = env!("CARGO_BIN_EXE_hacluster");

/// Returns `HACLUSTER_LAB_BINARY` if it is set. Otherwise the quick tier uses the debug build, because it would
/// save less time than a second build takes, and the other tiers use an optimised build.
pub fn tested_binary() -> Result<PathBuf> {
    static BINARY: LazyLock<Result<PathBuf>> = LazyLock::new(|| match env::var_os("HACLUSTER_LAB_BINARY") {
        Some(path) => Ok(path.into()),
        None if Tier::of_run() == Tier::Quick => Ok(DEBUG_BINARY.into()),
        None => build_optimised(),
    });
    BINARY.clone()
}

fn build_optimised() -> Result<PathBuf> {
    println!("building hacluster with the profile `lab`");
    let build = [env!("CARGO"), "build", "--quiet", "--locked", "--profile", "lab"];
    TimedCommand::new(seconds(3600), build).dir(repository_root()).run()?.ok()?;
    let target = Path::new(DEBUG_BINARY).ancestors().nth(2).ok_or("no target directory")?;
    Ok(target.join("lab/hacluster"))
}
