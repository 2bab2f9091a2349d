//! The majority rule, which prevents two runs that reach different hosts from both changing groups.

use std::collections::BTreeMap;

use crate::expand::Resource;
use crate::quorum::majority;

/// Returns the reason why a run must not change groups, if the hosts it has locked hold no majority
/// of the votes. If no group has voting members, each host in a group counts as one vote.
pub(super) fn outvoted(resources: &[Resource], held: impl Fn(&str) -> bool) -> Option<String> {
    let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
    let mut voting = "groups";
    for member in resources.iter().filter(|r| r.kind.manage().has_vote()) {
        voting = member.group.map_or(voting, |group| group.word());
        *votes.entry(member.host()?).or_default() += 1;
    }
    if votes.is_empty() {
        let members = resources.iter().filter(|r| r.group.is_some());
        votes = members.flat_map(|r| &r.hosts).map(|host| (host.as_str(), 1)).collect();
    }
    let all: usize = votes.values().sum();
    let ours: usize = votes.iter().filter(|(host, _)| held(host)).map(|(_, votes)| votes).sum();
    (all > 0 && ours < majority(all)).then(|| {
        format!("no quorum: the locked nodes hold only {ours} of {all} votes, so {voting} and dependent services are not changed")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exec::tests::World;

    #[test]
    fn a_majority_of_votes_decides() {
        let outvoted = |held: &[&str]| outvoted(&World::lab().resources, |host| held.contains(&host));
        // Each node has one vote, and the NAS has two.
        assert_eq!(outvoted(&["node1", "node2", "node3"]), None);
        assert_eq!(outvoted(&["node3", "nas"]), None);
        let why = outvoted(&["node1", "node2"]).unwrap();
        assert!(why.starts_with("no quorum: the locked nodes hold only 2 of 5 votes"), "{why}");
        let tiny = World::tiny("[[step]]\nname = \"a\"\nfile = { path = \"/a\", content = \"b\" }\n", None);
        assert_eq!(super::outvoted(&tiny.resources, |_| false), None);
    }
}
