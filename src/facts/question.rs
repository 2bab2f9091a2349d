//! Owns how a probe runs what playbooks ask, and how it asks for times of files.
//! Must not know how answers are read.

use std::collections::BTreeSet;

use crate::shell::{quote, words};

/// Seconds one section may take before it counts as unreadable.
pub(super) const SECTION_SECONDS: u32 = 10;

/// Free text, for as long as it may take. It ends the shell that runs it.
pub(super) fn timed(text: &str) -> String {
    format!("exec timeout -k 1 {SECTION_SECONDS} sh -c {}", quote(text))
}

/// Times of files and of what lies in folders, the newest last: of their content, or
/// of when they came there, as a file that was put back keeps the former.
pub(super) fn changed(paths: &BTreeSet<String>) -> String {
    let paths = words(paths.iter().map(String::as_str));
    let times = format!("find -H {paths} -maxdepth 1 -printf '%T@ %p\\n%C@ %p\\n' | sort -n");
    format!("( {} )", timed(&times))
}
