//! Builds the error for a cluster in which no host is usable.
//!
//! Hosts that failed for the same reason share one hint, which quotes their inventory lines.

use std::collections::BTreeMap;

use super::place;
use super::world::World;
use crate::error::{Failure, Reason};
use crate::plan::{Unreachable, UnreachableKind};

/// The maximum number of causes or inventory lines listed in one hint. The rest are counted.
const NAMED: usize = 8;

/// A group of unreachable hosts that get the same advice.
#[derive(Debug, Default)]
struct Shared {
    hosts: Vec<String>,
    /// The first line of each host's connection error.
    said: Vec<String>,
    /// The inventory lines used to connect to these hosts.
    lines: Vec<String>,
}

/// Returns one error that covers all unreachable hosts, with a hint for each distinct piece of
/// advice.
pub(super) fn failure(world: &World, unreachable: &BTreeMap<String, Unreachable>) -> Failure {
    // The key is the advice with the host's name replaced, so that similar failures are grouped.
    let mut reasons: BTreeMap<String, Shared> = BTreeMap::new();
    for (host, away) in unreachable {
        let lines = place::lines(world, host, away.kind);
        let why = away.why.strip_suffix(&lines.join("\n")).unwrap_or(&away.why).trim_end();
        let (first, rest) = why.split_once('\n').unwrap_or((why, ""));
        let shared = reasons.entry(renamed(rest, host, HOSTS)).or_default();
        shared.hosts.push(host.clone());
        shared.said.push(first.to_owned());
        shared
            .lines
            .extend(lines.into_iter().filter(|line| !shared.lines.contains(line)).collect::<Vec<_>>());
    }
    let failure = Failure::new(reason(unreachable), message(unreachable));
    reasons.into_iter().fold(failure, |failure, (rest, shared)| failure.hint(shared.text(&rest)))
}

/// A placeholder for host names. NUL occurs neither in hacluster's messages nor in those from
/// hosts.
const HOSTS: &str = "\u{0}";

impl Shared {
    fn text(self, rest: &str) -> String {
        let rest = rest.replace(HOSTS, &self.hosts.join(" "));
        let rest = (!rest.is_empty()).then_some(rest);
        some(self.said).into_iter().chain(rest).chain(some(self.lines)).collect::<Vec<_>>().join("\n")
    }
}

/// Keeps the first `MAX_LISTED` lines and replaces the rest with their count.
fn some(mut lines: Vec<String>) -> Vec<String> {
    let more = lines.len().saturating_sub(NAMED);
    if more > 0 {
        lines.truncate(NAMED);
        lines.push(format!("and {more} more"));
    }
    lines
}

/// Returns `text` with each whole-word occurrence of `from` replaced by `to`.
fn renamed(text: &str, from: &str, to: &str) -> String {
    let inside = |c: char| c.is_alphanumeric() || "-_./@".contains(c);
    let mut renamed = String::new();
    let mut done = 0;
    for (at, _) in text.match_indices(from) {
        let end = at + from.len();
        if !text[..at].ends_with(inside) && !text[end..].starts_with(inside) {
            renamed += &text[done..at];
            renamed += to;
            done = end;
        }
    }
    renamed + &text[done..]
}

fn count(unreachable: &BTreeMap<String, Unreachable>, kind: UnreachableKind) -> usize {
    unreachable.values().filter(|away| away.kind == kind).count()
}

fn reason(unreachable: &BTreeMap<String, Unreachable>) -> Reason {
    if count(unreachable, UnreachableKind::Untrusted) > 0 { Reason::HostKey } else { Reason::Unreachable }
}

/// Returns a one-line summary of why the hosts are unreachable.
fn message(unreachable: &BTreeMap<String, Unreachable>) -> String {
    let all = unreachable.len();
    if count(unreachable, UnreachableKind::Silent) == all {
        return "no host is reachable".to_owned();
    }
    if count(unreachable, UnreachableKind::NoRoute) == all {
        return "this machine has no route to any host".to_owned();
    }
    let said = |kind: UnreachableKind| match count(unreachable, kind) {
        0 => None,
        1 => Some(format!("1 of {all} {}", kind.words())),
        some => Some(format!("{some} of {all} {}", kind.of_many())),
    };
    let said: Vec<String> = UnreachableKind::ALL.into_iter().filter_map(said).collect();
    format!("no usable host: {}", said.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load;

    fn lab() -> World {
        load(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into())
    }

    /// Returns the lines of the rendered error, without the inventory's directory.
    fn said(kind: UnreachableKind, why: impl Fn(&str) -> String) -> Vec<String> {
        let world = lab();
        let away = |host: &str| (host.to_owned(), Unreachable { kind, why: why(host) });
        let mut hosts: BTreeMap<String, Unreachable> = ["node1", "node2", "node3", "nas"].map(away).into();
        place::away(&world, &mut hosts);
        let text = failure(&world, &hosts).text(crate::report::ui::Paint::default());
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/");
        text.replace(folder, "").lines().map(str::to_owned).collect()
    }

    #[test]
    fn a_reason_is_told_once_with_all_its_lines() {
        let silent = said(UnreachableKind::Silent, |host| format!("{host}: no answer\nis the host up?"));
        assert_eq!(
            silent,
            [
                "error: no host is reachable",
                "hint: nas: no answer",
                "node1: no answer",
                "node2: no answer",
                "node3: no answer",
                "is the host up?",
                r#"lab.toml:33: address      = "192.168.15.50""#,
                r#"lab.toml:20: address = "192.168.15.101""#,
                r#"lab.toml:24: address = "192.168.15.102""#,
                r#"lab.toml:28: address = "192.168.15.103""#,
            ]
        );
        let trust = said(UnreachableKind::Untrusted, |host| {
            format!("{host}: new key\n`hosts trust {host}` takes it")
        });
        assert_eq!(trust[5], "`hosts trust nas node1 node2 node3` takes it");
        assert_eq!(trust.len(), 10, "{trust:?}");
    }

    #[test]
    fn one_error_says_in_which_way_all_are_away() {
        use UnreachableKind::{NoRoute, Refused, Silent, Untrusted};
        let said = |kinds: &[UnreachableKind]| {
            let away = |kind: &UnreachableKind| Unreachable { kind: *kind, why: String::new() };
            let away: BTreeMap<String, Unreachable> =
                kinds.iter().enumerate().map(|(n, kind)| (n.to_string(), away(kind))).collect();
            (message(&away), reason(&away))
        };
        assert_eq!(said(&[Silent, Silent]), ("no host is reachable".to_owned(), Reason::Unreachable));
        let here = "this machine has no route to any host".to_owned();
        assert_eq!(said(&[NoRoute, NoRoute]), (here, Reason::Unreachable));
        let refused = "no usable host: 2 of 2 accept none of our keys".to_owned();
        assert_eq!(said(&[Refused, Refused]), (refused, Reason::Unreachable));
        let mixed = "no usable host: 1 of 3 does not answer, 1 of 3 shows a host key that is not trusted, 1 of 3 accepts none of our keys";
        assert_eq!(said(&[Refused, Silent, Untrusted]), (mixed.to_owned(), Reason::HostKey));
    }

    #[test]
    fn only_whole_words_are_names() {
        assert_eq!(renamed("trust n1; n10, x-n1 (n1)", "n1", "all"), "trust all; n10, x-n1 (all)");
    }
}
