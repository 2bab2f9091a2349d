//! Suggests likely causes for failed steps by matching their output against the error messages that
//! playbooks declare.

use std::cmp::Reverse;

use crate::exec::RunSummary;
use crate::playbook::{Diagnosis, Playbook};

/// The maximum number of causes shown for one step.
const MAX_CAUSES: usize = 2;

/// Appends the likely causes to the error text of each failed step.
pub(crate) fn append_likely_causes(playbooks: &[Playbook], summary: &mut RunSummary) {
    let known: Vec<&Diagnosis> = playbooks.iter().flat_map(Playbook::diagnoses).collect();
    for (id, why) in &mut summary.failed {
        // A `wait` has no output of its own, so its diagnosis names the step.
        let text = if id.contains("/wait:") { format!("{id}\n{why}") } else { why.clone() };
        for diagnosis in matching_causes(&known, &text) {
            *why = format!("{}\nlikely cause: {}", why.trim_end(), diagnosis.cause);
        }
    }
}

/// Returns the causes that match the error text `why`, latest match first, because a program's last message
/// usually explains its exit.
fn matching_causes<'c>(known: &[&'c Diagnosis], why: &str) -> Vec<&'c Diagnosis> {
    let why = why.to_lowercase();
    let last_match =
        |cause: &&'c Diagnosis| Some((Reverse(why.rfind(&cause.pattern.to_lowercase())?), *cause));
    let mut matches: Vec<(Reverse<usize>, &Diagnosis)> = known.iter().filter_map(last_match).collect();
    matches.sort_by_key(|(at, _)| *at);
    matches.into_iter().take(MAX_CAUSES).map(|(_, cause)| cause).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load_workspace;

    #[test]
    fn cause_of_the_last_message_comes_first() {
        let workspace =
            load_workspace(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/cold-storage.toml").into());
        let annotate = |why: &str| {
            let failed = vec![("node1/unit:k3s.service".to_owned(), why.to_owned())];
            let mut summary = RunSummary { failed, ..RunSummary::default() };
            append_likely_causes(&workspace.playbooks, &mut summary);
            summary.failed.remove(0).1
        };
        let log = "level=warning msg=\"etcd: No space left on device\"
            level=fatal msg=\"Error: bootstrap data already found and encrypted with different token\"";
        let annotated = annotate(log);
        let likely: Vec<&str> = annotated.lines().filter(|line| line.starts_with("likely cause: ")).collect();
        assert!(likely[0].starts_with("likely cause: the secret k3s-token does not match"), "{likely:?}");
        assert_eq!(
            likely[1..],
            ["likely cause: a disk is full. Run `df -h` and `df -i` on that node to find it"]
        );
        assert_eq!(annotate("exit 1"), "exit 1", "nobody guesses");
    }
}
