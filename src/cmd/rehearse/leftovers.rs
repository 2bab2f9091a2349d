//! Detects and deletes the files of a rehearsal that was killed or lost power.
//!
//! Only root can look into the sandbox's directory, so a marker next to the staging directory records that a
//! sandbox was started and has not been removed.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use super::sandbox::{self, Sandbox};
use super::shared::local_error;
use super::staging::Staging;
use crate::base::printed_command::HACLUSTER;
use crate::cmd::runtime::block_on;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

const MARKER_EXTENSION: &str = "unfinished";

/// The record that a sandbox may exist.
pub(super) struct Marker {
    path: PathBuf,
    is_new: bool,
}

impl Marker {
    pub(super) fn create(globals: &Globals) -> Result<Self, Failure> {
        let path = Staging::path_for(globals).with_extension(MARKER_EXTENSION);
        let is_new = !path.exists();
        File::create(&path).and_then(|file| file.sync_all()).map_err(local_error)?;
        Ok(Self { path, is_new })
    }

    /// Deletes the marker if the sandbox is gone. A script that failed may not have removed an earlier sandbox.
    pub(super) fn finish(self, exit_code: Option<i32>) -> Result<(), Failure> {
        if !sandbox::has_network() && (self.is_new || matches!(exit_code, Some(0 | 2))) {
            fs::remove_file(self.path).map_err(local_error)?;
        }
        Ok(())
    }
}

pub(super) fn clean(ui: &Ui, globals: &Globals) -> Result<Exit, Failure> {
    // With a mistyped path, the staging directory of the real inventory would stay.
    Workspace::load(globals, SecretsAccess::Skip)?;
    let staging = Staging::create(globals)?;
    let marker = Marker::create(globals)?;
    let status = block_on(Sandbox::remove(staging.path()))?.map_err(local_error)?;
    marker.finish(status.code())?;
    if !status.success() {
        return Err(Failure::new(Reason::Internal, format!("cannot delete the copy in {}", sandbox::CACHE)));
    }
    ui.print_success("No copy of the cluster is left on this machine.\n")?;
    Ok(Exit::Clean)
}

/// Prints a notice if a rehearsal of this inventory has left files behind.
pub(crate) fn print_notice(ui: &Ui, globals: &Globals) {
    if is_abandoned(&Staging::path_for(globals)) {
        ui.note(
            &format!("An interrupted rehearsal may have left the backup passphrase and an unencrypted database on this \
             machine. Delete them with `{HACLUSTER} rehearse clean`."),
        );
    }
}

fn is_abandoned(staging: &Path) -> bool {
    let is_running =
        || File::open(staging.with_extension("lock")).is_ok_and(|lock| lock.try_lock_shared().is_err());
    (staging.exists() || staging.with_extension(MARKER_EXTENSION).exists()) && !is_running()
}
