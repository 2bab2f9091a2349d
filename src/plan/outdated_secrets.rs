//! Detects local secrets that are older than, or have diverged from, the secrets last applied to
//! the hosts.

use super::ObservedState;
use crate::plan::ledger::LedgerHeader;
use crate::secrets::{Secrets, generation_number};

/// The error for local secrets that are older than, or have diverged from, the secrets that a host last
/// received.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.text())]
pub struct OutdatedSecrets {
    pub host: String,
    /// The version (generation) number of the secrets that were applied to the host.
    pub host_generation: u64,
    /// The version (generation) number of the local secrets.
    pub local_generation: u64,
    /// Whether the local secrets were created without contact to the hosts.
    pub is_provisional: bool,
}

impl OutdatedSecrets {
    fn text(&self) -> String {
        let Self { host, host_generation: given, local_generation: own, is_provisional } = self;
        if *is_provisional {
            format!(
                "the local secrets were created without contact to the nodes, and {host} was set up with other \
                 secrets; nothing was changed"
            )
        } else if given > own {
            format!(
                "the local secrets (generation {own}) are older than those applied to {host} \
                 (generation {given}); nothing was changed"
            )
        } else {
            format!(
                "the local secrets (generation {own}) have diverged from those applied to {host} \
                 (generation {given}): two copies were edited independently; nothing was changed"
            )
        }
    }

    pub fn hint(&self) -> String {
        let newest = "get the latest secrets file with `git pull`, or copy it from the machine that ran the last apply";
        if self.host_generation > self.local_generation && !self.is_provisional {
            newest.to_owned()
        } else {
            format!("{newest}; then repeat your change")
        }
    }
}

impl ObservedState {
    /// Checks that `secrets` equal or descend from the secrets applied to every host, because
    /// applying any others would restore values that someone has replaced. If several hosts fail
    /// the check, the result names the host with the newest generation.
    pub fn find_outdated_secrets(&self, secrets: &Secrets) -> Option<OutdatedSecrets> {
        let check_host = |(host, ledger): (&str, &LedgerHeader)| {
            let (applied, is_provisional) = (ledger.secrets.as_deref(), secrets.is_provisional());
            // Provisional secrets have a generation, so a ledger without one was written with other secrets.
            applied.map_or(is_provisional, |given| !secrets.descends_from(given)).then(|| OutdatedSecrets {
                is_provisional,
                host: host.to_owned(),
                host_generation: generation_number(applied),
                local_generation: generation_number(secrets.generation()),
            })
        };
        self.ledger_heads().filter_map(check_host).max_by_key(|outdated| outdated.host_generation)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::facts::Facts;
    use crate::plan::ledger::Ledger;

    fn observed(given: &[(&str, Option<&Secrets>)]) -> ObservedState {
        let facts = |secrets: Option<&Secrets>| {
            let given = secrets.and_then(|secrets| secrets.generation()).map(str::to_owned);
            let ledger = Ledger { secrets: given, ..Ledger::new("cold", "salt".into()) };
            Facts { ledger: serde_json::to_string(&ledger).ok(), ..Facts::default() }
        };
        let all = given.iter().map(|(host, secrets)| ((*host).to_owned(), facts(*secrets)));
        ObservedState::new(all.collect(), BTreeMap::new(), 1)
    }

    #[test]
    fn reports_the_host_with_the_newest_secrets() {
        let first = Secrets::generate("cold", 1_790_000_000).unwrap();
        let rotated = first.rotated(&["postgres.replication"]);
        let settled = rotated.after_rollout().unwrap();
        let error_text = |hosts: &[(&str, Option<&Secrets>)], local: &Secrets| {
            observed(hosts)
                .find_outdated_secrets(local)
                .map(|outdated| format!("{outdated}\n{}", outdated.hint()))
        };
        let hosts = [("n1", None), ("n2", Some(&rotated)), ("n3", Some(&first))];
        for local in [&rotated, &settled] {
            assert_eq!(error_text(&hosts, local), None);
        }
        insta::assert_snapshot!(error_text(&hosts, &first).unwrap(), @"
        the local secrets (generation 0) are older than those applied to n2 (generation 1); nothing was changed
        get the latest secrets file with `git pull`, or copy it from the machine that ran the last apply
        ");
        let more = [("n1", Some(&settled)), ("n2", Some(&rotated))];
        assert!(error_text(&more, &first).unwrap().contains("applied to n1 (generation 2)"));
        assert!(error_text(&more, &rotated).unwrap().contains("applied to n1 (generation 2)"));
        let other = first.rotated(&["postgres.replication"]);
        insta::assert_snapshot!(error_text(&hosts, &other).unwrap(), @"
        the local secrets (generation 1) have diverged from those applied to n2 (generation 1): two copies were edited independently; nothing was changed
        get the latest secrets file with `git pull`, or copy it from the machine that ran the last apply; then repeat your change
        ");
        // A ledger that records no version of the secrets is ignored.
        assert_eq!(error_text(&[("n1", None), ("n2", Some(&first))], &first), None);
    }
}
