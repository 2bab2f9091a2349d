//! The POSIX sh script of a step.
//!
//! A script may contain secrets, so it does not implement `Display` and is sent only on standard
//! input.

use crate::base::shell::quote;
use crate::secrets::secret::Secret;

/// The shell functions that are defined at the start of every batch.
pub const PRELUDE: &str = concat!(
    include_str!("prelude.sh"),
    include_str!("apt.sh"),
    include_str!("install.sh"),
    include_str!("enter.sh"),
    include_str!("change_times.sh"),
    include_str!("put.sh"),
    include_str!("download.sh"),
    include_str!("apt_repository.sh"),
    include_str!("put_back.sh"),
    include_str!("confirm.sh")
);

/// The shell code of one step, which runs in a subshell with `set -eu`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Script(Secret);

impl Script {
    pub fn new(text: impl Into<String>) -> Self {
        Self(Secret::new(text))
    }

    pub fn expose(&self) -> &str {
        self.0.expose()
    }

    /// Returns the script with the functions and temporary directory that a batch provides, so that
    /// it can run on its own. Only downloads and apt use `proxy`.
    pub fn standalone(&self, proxy: Option<&str>) -> String {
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

    /// `upgrade` runs scripts outside a batch, and installing packages needs the temporary
    /// directory.
    #[test]
    fn standalone_script_has_the_batch_environment() {
        let text = Script::new("echo cause >\"$HAC_TMP/cause\"; echo \"$hac_proxy\"")
            .standalone(Some("http://proxy:3128"));
        let output = Command::new("sh").args(["-c", &text]).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), "http://proxy:3128\n");
        assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    }
}
