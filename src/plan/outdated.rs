//! Detects local secrets that are older than, or have diverged from, the secrets last applied to
//! the hosts.

use super::Observed;
use crate::ledger::Head;
use crate::secrets::{Secrets, number};

/// The error for a host that has a generation of the secrets from which the local secrets do not
/// descend.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.text())]
pub struct Outdated {
    pub host: String,
    /// The generation number of the secrets that were applied to the host.
    pub given: u64,
    /// The generation number of the local secrets.
    pub own: u64,
}

impl Outdated {
    fn text(&self) -> String {
        let Self { host, given, own } = self;
        if given > own {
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
        if self.given > self.own {
            newest.to_owned()
        } else {
            format!("{newest}; then repeat your change")
        }
    }
}

impl Observed {
    /// Checks that `secrets` equal or descend from the secrets applied to every host, because
    /// applying any others would restore values that someone has replaced. If several hosts fail
    /// the check, the result names the host with the newest generation.
    pub fn outdated(&self, secrets: &Secrets) -> Option<Outdated> {
        let given = |(host, ledger): (&str, &Head)| {
            let given = ledger.secrets.as_deref().filter(|given| !secrets.came_of(given))?;
            Some(Outdated {
                host: host.to_owned(),
                given: number(Some(given)),
                own: number(secrets.generation()),
            })
        };
        self.heads().filter_map(given).max_by_key(|outdated| outdated.given)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::facts::Facts;
    use crate::ledger::Ledger;

    fn observed(given: &[(&str, Option<&Secrets>)]) -> Observed {
        let facts = |secrets: Option<&Secrets>| {
            let given = secrets.and_then(|secrets| secrets.generation()).map(str::to_owned);
            let ledger = Ledger { secrets: given, ..Ledger::new("cold", "salt".into()) };
            Facts {
                ledger: serde_json::to_string(&ledger).ok().map(crate::compressed::Compressed::new),
                ..Facts::default()
            }
        };
        let all = given.iter().map(|(host, secrets)| ((*host).to_owned(), facts(*secrets)));
        Observed::new(all.collect(), BTreeMap::new(), 1)
    }

    #[test]
    fn any_host_that_was_given_newer_ones_is_named() {
        let first = Secrets::generate("cold", 1_790_000_000).unwrap();
        let turned = first.rotated(&["postgres.replication"]);
        let settled = turned.settled().unwrap();
        let said = |hosts: &[(&str, Option<&Secrets>)], own: &Secrets| {
            observed(hosts).outdated(own).map(|outdated| format!("{outdated}\n{}", outdated.hint()))
        };
        let hosts = [("n1", None), ("n2", Some(&turned)), ("n3", Some(&first))];
        for own in [&turned, &settled] {
            assert_eq!(said(&hosts, own), None);
        }
        insta::assert_snapshot!(said(&hosts, &first).unwrap(), @"
        the local secrets (generation 0) are older than those applied to n2 (generation 1); nothing was changed
        get the latest secrets file with `git pull`, or copy it from the machine that ran the last apply
        ");
        let more = [("n1", Some(&settled)), ("n2", Some(&turned))];
        assert!(said(&more, &first).unwrap().contains("applied to n1 (generation 2)"));
        assert!(said(&more, &turned).unwrap().contains("applied to n1 (generation 2)"));
        let other = first.rotated(&["postgres.replication"]);
        insta::assert_snapshot!(said(&hosts, &other).unwrap(), @"
        the local secrets (generation 1) have diverged from those applied to n2 (generation 1): two copies were edited independently; nothing was changed
        get the latest secrets file with `git pull`, or copy it from the machine that ran the last apply; then repeat your change
        ");
        // A ledger that records no generation is ignored.
        assert_eq!(said(&[("n1", None), ("n2", Some(&first))], &first), None);
    }
}
