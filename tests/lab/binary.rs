//! Selects the hacluster binary that the drills test.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::{env, fs};

use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};

use crate::command::Result;

/// Returns `HACLUSTER_LAB_BINARY` if it is set, and otherwise a copy of the debug build. The copy keeps a build
/// during the run from changing the tested program.
pub fn tested_binary() -> Result<PathBuf> {
    static BINARY: LazyLock<Result<PathBuf>> = LazyLock::new(|| {
        env::var_os("HACLUSTER_LAB_BINARY").map_or_else(copy_debug_build, |path| Ok(path.into()))
    });
    BINARY.clone()
}

pub fn tested_binary_digest() -> Result<String> {
    static DIGEST: LazyLock<Result<String>> = LazyLock::new(|| {
        let bytes = fs::read(tested_binary()?).map_err(|error| format!("the tested binary: {error}"))?;
        Ok(HEXLOWER.encode(&Sha256::digest(bytes)))
    });
    DIGEST.clone()
}

fn copy_debug_build() -> Result<PathBuf> {
    let namespace = env::var("HACLUSTER_LAB_NAMESPACE").unwrap_or_else(|_| "hac-lab".to_owned());
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(namespace);
    let (new, path) = (directory.join("hacluster.new"), directory.join("hacluster"));
    fs::create_dir_all(&directory)
        .and_then(|()| fs::copy(env!("CARGO_BIN_EXE_hacluster"), &new))
        .and_then(|_| fs::rename(&new, &path))
        .map_err(|error| format!("{}: {error}", path.display()))?;
    Ok(path)
}
