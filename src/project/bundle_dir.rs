//! The directory of the offline bundle, and the step settings that depend on its contents.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::playbook::expand::Resource;

/// The name of the bundle directory, which `apply` looks for next to the inventory.
pub(crate) const BUNDLE_DIR: &str = "bundle";

/// Records in each `images` step which images are in the bundle next to `inventory`.
pub(crate) fn attach_bundled_images(resources: &mut [Resource], inventory: &Path) {
    let entries = fs::read_dir(inventory.with_file_name(BUNDLE_DIR)).into_iter().flatten().flatten();
    let file_names: BTreeSet<String> =
        entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    for resource in resources.iter_mut().filter(|_| !file_names.is_empty()) {
        resource.kind.manage_mut().record_bundled(&file_names);
    }
}
