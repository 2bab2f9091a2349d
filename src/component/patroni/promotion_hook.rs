//! Reports a `pre_promote` hook that prevents failover.
//!
//! Patroni gives up the leader lock if the hook fails, and its REST API does not show why.

use crate::base::printed_command::HACLUSTER;
use crate::facts::{Fact, Needs};
use crate::inventory::Host;
use crate::report::section::StatusContext;

const PROGRAM: &str = include_str!("promotion_hook.pl");

pub(crate) fn add_needs(host: &Host, needs: &mut Needs) {
    if host.has("patroni") {
        needs.add_perl_query(PROGRAM, &[]);
    }
}

/// Returns one message for each member whose hook is missing, or failed while there is no primary.
pub(super) fn problems(cluster: &StatusContext<'_>) -> Vec<String> {
    let has_primary = cluster.view.services.patroni.leader().is_some();
    let problem = |host: &Host| match cluster.facts.get(&host.name)?.query_outputs.get(PROGRAM)? {
        Fact::Present(output) => describe(&host.name, output, has_primary),
        _ => None,
    };
    cluster.hosts_with_role("patroni").filter_map(problem).collect()
}

fn describe(host: &str, output: &str, has_primary: bool) -> Option<String> {
    let cause = match output.split_whitespace().collect::<Vec<_>>()[..] {
        ["missing", hook] => format!("{hook} is missing or not executable; run `{HACLUSTER} apply`"),
        // Once another member is the primary, an earlier failure of the hook no longer matters.
        ["failed", hook, status] if !has_primary => {
            format!("{hook} exited with status {status}; see `journalctl -u patroni` on {host}")
        }
        _ => return None,
    };
    Some(format!("{host} cannot be promoted: Patroni's pre_promote hook {cause}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_hook_is_always_reported_and_a_failed_one_only_without_a_primary() {
        insta::assert_snapshot!(describe("n1", "missing /etc/hook\n", true).unwrap(), @"n1 cannot be promoted: Patroni's pre_promote hook /etc/hook is missing or not executable; run `hacluster apply`");
        insta::assert_snapshot!(describe("n1", "failed /etc/hook 1\n", false).unwrap(), @"n1 cannot be promoted: Patroni's pre_promote hook /etc/hook exited with status 1; see `journalctl -u patroni` on n1");
        assert_eq!(describe("n1", "failed /etc/hook 1\n", true), None);
        assert_eq!(describe("n1", "", false), None);
    }
}
