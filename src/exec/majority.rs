//! The majority rule, which prevents two runs that reach different hosts from both changing groups.

use std::collections::BTreeMap;

use crate::base::quorum::majority;
use crate::playbook::expand::Resource;

/// Returns the reason why a run must not change groups, if the hosts it has locked hold no majority
/// of the votes. If no group has voting members, each host in a group counts as one vote.
pub(super) fn no_majority_reason(resources: &[Resource], is_locked: impl Fn(&str) -> bool) -> Option<String> {
    let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
    let mut voting = "groups";
    for member in resources.iter().filter(|r| r.kind.manage().has_vote()) {
        voting = member.group.map_or(voting, |group| group.name());
        *votes.entry(member.host()?).or_default() += 1;
    }
    if votes.is_empty() {
        let members = resources.iter().filter(|r| r.group.is_some());
        votes = members.flat_map(|r| &r.hosts).map(|host| (host.as_str(), 1)).collect();
    }
    let total: usize = votes.values().sum();
    let locked: usize = votes.iter().filter(|(host, _)| is_locked(host)).map(|(_, votes)| votes).sum();
    (total > 0 && locked < majority(total)).then(|| {
        format!("no quorum: this run locked nodes with only {locked} of {total} votes, so {voting} and dependent services are not changed")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exec::tests::TestModel;

    #[test]
    fn groups_require_a_locked_majority_of_votes() {
        let reason =
            |locked: &[&str]| no_majority_reason(&TestModel::lab().resources, |host| locked.contains(&host));
        // In this inventory, each node has one vote and the NAS has two.
        assert_eq!(reason(&["node1", "node2", "node3"]), None);
        assert_eq!(reason(&["node3", "nas"]), None);
        let why = reason(&["node1", "node2"]).unwrap();
        assert!(why.starts_with("no quorum: this run locked nodes with only 2 of 5 votes"), "{why}");
        let tiny =
            TestModel::tiny("[[step]]\nname = \"a\"\nfile = { path = \"/a\", content = \"b\" }\n", None);
        assert_eq!(super::no_majority_reason(&tiny.resources, |_| false), None);
    }
}
