//! The directory of the offline bundle, and the step settings that depend on its contents.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::expand::Resource;
use crate::resource::Kind;

/// The name of the bundle directory, which `apply` looks for next to the inventory.
pub(super) const FOLDER: &str = "bundle";

/// Records in each `images` step which images are in the bundle next to `inventory`.
pub(super) fn know(resources: &mut [Resource], inventory: &Path) {
    let there = fs::read_dir(inventory.with_file_name(FOLDER)).into_iter().flatten().flatten();
    let there: BTreeSet<String> = there.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    for resource in resources {
        if let Kind::Images(images) = &mut resource.kind {
            images.know(&there);
        }
    }
}
