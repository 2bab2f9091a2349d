//! Builds the error for a cluster in which no host is usable.
//!
//! Hosts that failed for the same reason share one hint, which quotes their inventory lines.

use std::collections::BTreeMap;

use super::source_location;
use crate::plan::{Unreachable, UnreachableKind};
use crate::project::cluster::Cluster;
use crate::report::error::{Failure, Reason};

/// The maximum number of causes or inventory lines listed in one hint. The rest are counted.
const MAX_LISTED: usize = 8;

/// A group of unreachable hosts that get the same advice.
#[derive(Debug, Default)]
struct UnreachableGroup {
    hosts: Vec<String>,
    /// The first line of each host's connection error.
    causes: Vec<String>,
    /// The inventory lines used to connect to these hosts.
    inventory_lines: Vec<String>,
}

/// Returns one error that covers all unreachable hosts, with a hint for each distinct piece of
/// advice.
pub(crate) fn no_usable_host_error(
    cluster: &Cluster,
    unreachable: &BTreeMap<String, Unreachable>,
) -> Failure {
    // Group the hosts by their advice, with the host name replaced so that similar failures match.
    let mut groups: BTreeMap<String, UnreachableGroup> = BTreeMap::new();
    for (host, error) in unreachable {
        let lines = source_location::connection_lines(cluster, host, error.kind);
        let why = error.why.strip_suffix(&lines.join("\n")).unwrap_or(&error.why).trim_end();
        let (cause, advice) = why.split_once('\n').unwrap_or((why, ""));
        let group = groups.entry(replace_whole_word(advice, host, HOSTS_PLACEHOLDER)).or_default();
        group.hosts.push(host.clone());
        group.causes.push(cause.to_owned());
        group.inventory_lines.extend(
            lines.into_iter().filter(|line| !group.inventory_lines.contains(line)).collect::<Vec<_>>(),
        );
    }
    let failure = Failure::new(failure_reason(unreachable), summarize_causes(unreachable));
    groups.into_iter().fold(failure, |failure, (rest, shared)| failure.hint(shared.into_hint(&rest)))
}

/// A placeholder for host names. It is NUL, because no message from hacluster or from a host contains NUL.
const HOSTS_PLACEHOLDER: &str = "\u{0}";

impl UnreachableGroup {
    fn into_hint(self, rest: &str) -> String {
        let rest = rest.replace(HOSTS_PLACEHOLDER, &self.hosts.join(" "));
        let rest = (!rest.is_empty()).then_some(rest);
        truncate_list(self.causes)
            .into_iter()
            .chain(rest)
            .chain(truncate_list(self.inventory_lines))
            .collect::<Vec<_>>()
            .join("\n")
    }
}

/// Keeps the first `MAX_LISTED` lines and replaces the rest with their count.
fn truncate_list(mut lines: Vec<String>) -> Vec<String> {
    let more = lines.len().saturating_sub(MAX_LISTED);
    if more > 0 {
        lines.truncate(MAX_LISTED);
        lines.push(format!("and {more} more"));
    }
    lines
}

/// Returns `text` with each whole-word occurrence of `from` replaced by `to`.
fn replace_whole_word(text: &str, from: &str, to: &str) -> String {
    let is_name_char = |c: char| c.is_alphanumeric() || "-_./@".contains(c);
    let mut result = String::new();
    let mut done = 0;
    for (start, _) in text.match_indices(from) {
        let end = start + from.len();
        if !text[..start].ends_with(is_name_char) && !text[end..].starts_with(is_name_char) {
            result += &text[done..start];
            result += to;
            done = end;
        }
    }
    result + &text[done..]
}

fn count_of_kind(unreachable: &BTreeMap<String, Unreachable>, kind: UnreachableKind) -> usize {
    unreachable.values().filter(|error| error.kind == kind).count()
}

fn failure_reason(unreachable: &BTreeMap<String, Unreachable>) -> Reason {
    if count_of_kind(unreachable, UnreachableKind::Untrusted) > 0 {
        Reason::HostKey
    } else {
        Reason::Unreachable
    }
}

/// Returns a one-line summary of why the hosts are unreachable.
fn summarize_causes(unreachable: &BTreeMap<String, Unreachable>) -> String {
    let total = unreachable.len();
    if count_of_kind(unreachable, UnreachableKind::Silent) == total {
        return "no node is reachable".to_owned();
    }
    if count_of_kind(unreachable, UnreachableKind::NoRoute) == total {
        return "this machine has no route to any node".to_owned();
    }
    let describe = |kind: UnreachableKind| match count_of_kind(unreachable, kind) {
        0 => None,
        1 => Some(format!("1 of {total} {}", kind.singular_phrase())),
        many => Some(format!("{many} of {total} {}", kind.plural_phrase())),
    };
    let parts: Vec<String> = UnreachableKind::ALL.into_iter().filter_map(describe).collect();
    format!("no usable host: {}", parts.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load_workspace;
    use crate::workspace::Workspace;

    fn lab() -> Workspace {
        load_workspace(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into())
    }

    /// Returns the lines of the rendered error, without the inventory's directory.
    fn error_lines(kind: UnreachableKind, why: impl Fn(&str) -> String) -> Vec<String> {
        let workspace = lab();
        let entry = |host: &str| (host.to_owned(), Unreachable { kind, why: why(host) });
        let mut hosts: BTreeMap<String, Unreachable> = ["node1", "node2", "node3", "nas"].map(entry).into();
        source_location::annotate_unreachable(&workspace, &mut hosts);
        let text = no_usable_host_error(&workspace, &hosts).text(crate::report::ui::OutputStyle::default());
        let dir = concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/");
        text.replace(dir, "").lines().map(str::to_owned).collect()
    }

    #[test]
    fn hosts_with_the_same_cause_share_one_hint() {
        let silent =
            error_lines(UnreachableKind::Silent, |host| format!("{host}: no answer\nis the host up?"));
        assert_eq!(
            silent,
            [
                "error: no node is reachable",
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
        let trust = error_lines(UnreachableKind::Untrusted, |host| {
            format!("{host}: new key\n`hosts trust {host}` takes it")
        });
        assert_eq!(trust[5], "`hosts trust nas node1 node2 node3` takes it");
        assert_eq!(trust.len(), 10, "{trust:?}");
    }

    #[test]
    fn the_error_summarizes_why_each_host_is_unreachable() {
        use UnreachableKind::{NoRoute, Refused, Silent, Untrusted};
        let summarize = |kinds: &[UnreachableKind]| {
            let error = |kind: &UnreachableKind| Unreachable { kind: *kind, why: String::new() };
            let hosts: BTreeMap<String, Unreachable> =
                kinds.iter().enumerate().map(|(n, kind)| (n.to_string(), error(kind))).collect();
            (summarize_causes(&hosts), failure_reason(&hosts))
        };
        assert_eq!(summarize(&[Silent, Silent]), ("no node is reachable".to_owned(), Reason::Unreachable));
        let here = "this machine has no route to any node".to_owned();
        assert_eq!(summarize(&[NoRoute, NoRoute]), (here, Reason::Unreachable));
        let refused = "no usable host: 2 of 2 reject every SSH key offered".to_owned();
        assert_eq!(summarize(&[Refused, Refused]), (refused, Reason::Unreachable));
        let mixed = "no usable host: 1 of 3 is unreachable, 1 of 3 presents an untrusted host key, 1 of 3 rejects every SSH key offered";
        assert_eq!(summarize(&[Refused, Silent, Untrusted]), (mixed.to_owned(), Reason::HostKey));
    }

    #[test]
    fn only_whole_words_are_replaced() {
        assert_eq!(replace_whole_word("trust n1; n10, x-n1 (n1)", "n1", "all"), "trust all; n10, x-n1 (all)");
    }
}
