//! The file names and settings that both processes of a rehearsal use.

use crate::inventory::Inventory;
use crate::report::error::{Failure, Reason};

/// The inventory of the copy. Its name differs from the user's, because its line numbers do.
pub(super) const INVENTORY: &str = "rehearsal.toml";
/// The inventory with the pending change, which exists only if there is such a change.
pub(super) const PENDING_INVENTORY: &str = "pending.toml";

pub(super) fn text_setting<'w>(inventory: &'w Inventory, path: &str) -> Option<&'w str> {
    inventory.setting(path)?.as_str()
}

pub(super) fn passphrase_name(inventory: &Inventory) -> Option<&str> {
    text_setting(inventory, "backup.cipher")?.strip_prefix("secret://")
}

pub(super) fn local_error(cause: impl std::fmt::Display) -> Failure {
    Failure::new(Reason::Internal, format!("cannot run the rehearsal: {cause}"))
}
