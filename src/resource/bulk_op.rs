//! Bulk operations, in which one process creates many files and directories or starts many units.

use super::Script;
use crate::secret::Secret;
use crate::shell::{quote, words};

/// A change that can be combined with others of the same variant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BulkOp<'a> {
    /// Creates a file, or a directory if there is no content. The array holds the path, mode, owner
    /// and group.
    Create([&'a str; 4], Option<&'a Secret>),
    /// Starts an inactive unit and, if `enable` is true, enables it at boot.
    Start { unit: String, enable: bool },
}

impl BulkOp<'_> {
    /// Returns a script that makes `changes` in order and prints a dot for each one that succeeds.
    ///
    /// A change without a dot falls back to its own script, which also reports the cause of a
    /// failure.
    pub fn script(changes: &[Self]) -> Script {
        let (mut arguments, mut contents) = (Vec::new(), Vec::new());
        let (mut units, mut enabled) = (Vec::new(), Vec::new());
        for change in changes {
            match change {
                Self::Create(attributes, content) => {
                    arguments.push(if content.is_some() { "file" } else { "directory" });
                    arguments.extend(attributes);
                    contents.extend(content.map(Secret::expose));
                }
                Self::Start { unit, enable } => {
                    units.push(unit.as_str());
                    enabled.extend(enable.then_some(unit.as_str()));
                }
            }
        }
        Script::new(if units.is_empty() {
            format!("printf '%s\\0' {} | hac_create_all {}", words(contents), words(arguments))
        } else {
            format!("hac_start_all {} {}", quote(&enabled.join("\n")), words(units))
        })
    }
}
