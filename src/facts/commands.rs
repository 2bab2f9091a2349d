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
///
/// It prints both mtime and ctime, because a restored file keeps its old mtime.
pub(super) fn change_times_command(paths: &BTreeSet<String>) -> String {
    let paths = words(paths.iter().map(String::as_str));
    let times = format!("find -H {paths} -maxdepth 1 -printf '%T@ %p\\n%C@ %p\\n' | sort -n");
    format!("( {} )", with_timeout(&times))
}
