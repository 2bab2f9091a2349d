//! Owns the text of a step: a POSIX sh fragment that may hold secrets, so it
//! has no `Display` and travels on stdin only. Must not know any host.

use crate::secret::Secret;
use crate::shell::quote;

/// Shell functions that every batch begins with.
pub const PRELUDE: &str = concat!(
    "hac_units_pl='",
    include_str!("../facts/units.pl"),
    "'\nhac_create_pl='",
    include_str!("create.pl"),
    "'\n",
    include_str!("prelude.sh"),
    include_str!("apt.sh"),
    include_str!("install.sh"),
    include_str!("enter.sh"),
    include_str!("put.sh"),
    include_str!("download.sh"),
    include_str!("put_back.sh"),
    include_str!("confirm.sh")
);

/// One step's shell text. It runs in a subshell with `set -eu`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Script(Secret);

impl Script {
    pub fn new(text: impl Into<String>) -> Self {
        Self(Secret::new(text))
    }

    pub fn expose(&self) -> &str {
        self.0.expose()
    }

    /// The same outside of a batch, with all that a batch gives its steps. Only what downloads
    /// asks `proxy`.
    pub fn alone(&self, proxy: Option<&str>) -> String {
        format!(
            "HAC_TMP=$(mktemp -d) || exit 1\nhac_proxy={}\n{PRELUDE}\ntrap 'rm -rf \"$HAC_TMP\"; hac_settle' EXIT\nset -eu\n{}",
            quote(proxy.unwrap_or_default()),
            self.expose()
        )
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// `upgrade` could install nothing, as that wants a folder.
    #[test]
    fn a_step_alone_has_what_a_batch_gives() {
        let text = Script::new("echo cause >\"$HAC_TMP/cause\"; echo \"$hac_proxy\"")
            .alone(Some("http://proxy:3128"));
        let output = Command::new("sh").args(["-c", &text]).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), "http://proxy:3128\n");
        assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    }
}
