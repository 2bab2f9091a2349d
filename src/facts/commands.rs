//! Shell commands that a probe uses to run playbook commands with a timeout and to read file times.

use std::collections::BTreeSet;

use crate::base::shell::{quote, words};

/// The number of seconds that a section of a probe may take before it counts as unreadable.
pub(super) const SECTION_SECONDS: u32 = 10;

/// Wraps a shell command in the section timeout. The result uses `exec`, so it replaces the shell
/// that runs it.
pub(super) fn with_timeout(text: &str) -> String {
    format!("exec timeout -k 1 {SECTION_SECONDS} sh -c {}", quote(text))
}

/// Returns a command that prints the times of `paths` and of their direct entries, newest last.
pub(super) fn change_times_command(paths: &BTreeSet<String>) -> String {
    let paths = words(paths.iter().map(String::as_str));
    let times = format!("{}hac_change_times {paths} -maxdepth 1", include_str!("change_times.sh"));
    format!("( {} )", with_timeout(&times))
}
