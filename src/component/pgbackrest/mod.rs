//! The room of pgBackRest. `playbooks/backup.toml` has the rest of it.

mod beside;
mod care;
mod drill;
pub(crate) mod losses;
pub(crate) mod status;

pub(crate) use beside::{hand_over, start};
pub(crate) use care::{Care, begins, cares, ends};
pub(crate) use drill::{rows_at, spoiled};
pub(crate) use status::backups::{Backups, QUESTION};
pub(crate) use status::dumps::{Dumps, QUESTION as FILES};
