//! The `[[data]]` tables of a playbook, which declare its persistent data.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use toml::Spanned;

use crate::base::problem::Problem;
use crate::base::span::Source;

/// The code of the errors in these tables.
pub const DATA_CODE: &str = "HAC-E340";
/// The playbook, and the inventory table, that backs up the declared files.
pub const DATA_BACKUP: &str = "data_backup";

/// A store of persistent data. `when`, `each`, `replicated` and `standby` are expressions, and all other strings
/// are templates.
#[derive(Debug, Clone, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct DataDeclaration {
    pub name: String,
    pub description: String,
    /// The directories and files. An entry may render to several lines, or to none.
    pub paths: Vec<String>,
    /// The systemd units that use the data. An entry may render to several lines, or to none.
    pub units: Vec<String>,
    /// The name of a [`CopyMethod`].
    pub copy: String,
    pub dump: String,
    pub load: String,
    pub verify: String,
    pub stop: String,
    pub has_copy: String,
    pub omitted: String,
    pub schedule: String,
    pub backup: String,
    pub restore: String,
    pub loss: String,
    /// Whether the data is recreated automatically, so that it needs no backup.
    pub recreated: bool,
    /// Whether the component only mounts the paths, which another store may own.
    pub shared: bool,
    pub replicated: Option<String>,
    pub standby: Option<String>,
    pub when: Option<String>,
    pub each: Option<String>,
}

/// The way to get a consistent copy of a store for its backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum CopyMethod {
    /// The units stop while the files are read.
    Stop,
    /// The files are read while the units run.
    Live,
    /// A command writes the copy.
    Dump,
    /// The files cannot be copied. The component may have a backup of its own.
    None,
}

/// Returns the errors that can be found without an inventory.
pub(super) fn check(declarations: &[Spanned<DataDeclaration>], source: &Arc<Source>) -> Vec<Problem> {
    let error = |table: &Spanned<DataDeclaration>| {
        let data = table.get_ref();
        let (message, help) = if data.name.is_empty() {
            ("this [[data]] table has no `name`", "set `name`, such as name = \"uploads\"")
        } else if data.dump.is_empty() != data.load.is_empty() {
            (
                "this [[data]] table has only one of `dump` and `load`",
                "write the copy to $DATA_DIR in `dump`, and read it from there in `load`",
            )
        } else if data.paths.is_empty() && data.copy != "none" {
            ("this [[data]] table has no `paths`", "list the directories, such as paths = [\"/srv/uploads\"]")
        } else {
            return None;
        };
        Some(Problem::error(source, DATA_CODE, table.span(), message).help(help))
    };
    declarations.iter().filter_map(error).collect()
}
