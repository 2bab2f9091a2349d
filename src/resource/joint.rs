//! Owns changes that one process can make for many resources: new files and directories, and
//! starts of units. Must not know in which order they may go.

use super::Script;
use crate::secret::Secret;
use crate::shell::{quote, words};

/// A change that may be made together with others of its variant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Joint<'a> {
    /// Path, mode, owner and group; a directory has no content.
    Create([&'a str; 4], Option<&'a Secret>),
    /// A unit that is inactive; `enable`: it is to start at boot from now on.
    Start { unit: String, enable: bool },
}

impl Joint<'_> {
    /// Makes all of `changes`, and prints a dot for each that is done, from the first on. What
    /// has no dot is left to its own script, which also says why it fails.
    pub fn script(changes: &[Self]) -> Script {
        let (mut arguments, mut contents) = (Vec::new(), Vec::new());
        let (mut units, mut enabled) = (Vec::new(), Vec::new());
        for change in changes {
            match change {
                Self::Create(place, content) => {
                    arguments.push(if content.is_some() { "file" } else { "directory" });
                    arguments.extend(place);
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
