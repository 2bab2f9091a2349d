//! Tests of the etcd keeper, which evicts dead members automatically.
//!
//! A model checker explores every sequence of failures, recoveries, partitions and lost messages
//! that Raft can distinguish, and checks that split brain is impossible.

use std::collections::HashSet;
use std::process::Command;

use hacluster::base::quorum::{majority, would_removal_increase_margin};

/// The state of one member. Sets of members are bit masks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct RaftMember {
    /// The position of the member's last log entry, relative to those of the other members.
    rank: u8,
    /// The voters in the last configuration that the member knows to be committed.
    voters: u8,
    /// The voters in the member's latest configuration, which may not be committed yet.
    change: u8,
}

type State<const N: usize> = [RaftMember; N];

struct RaftModel<const N: usize> {
    /// Returns the quorum size for a number of voters.
    quorum: fn(usize) -> usize,
    /// Every permutation of the members.
    permutations: Vec<[usize; N]>,
}

fn count(members: u8) -> usize {
    members.count_ones() as usize
}

fn contains(members: u8, member: usize) -> bool {
    members >> member & 1 == 1
}

fn subsets(of: u8) -> impl Iterator<Item = u8> {
    (0..=of).filter(move |some| some & !of == 0)
}

impl<const N: usize> RaftModel<N> {
    const ALL: u8 = (1 << N) - 1;

    fn new(quorum: fn(usize) -> usize) -> Self {
        let mut orders = vec![Vec::new()];
        for _ in 0..N {
            let longer = |order: &Vec<usize>| {
                let order = order.clone();
                let rest = (0..N).filter(|one| !order.contains(one)).collect::<Vec<_>>();
                rest.into_iter().map(move |one| [&order[..], &[one]].concat())
            };
            orders = orders.iter().flat_map(longer).collect();
        }
        Self { quorum, permutations: orders.into_iter().map(|order| order.try_into().unwrap()).collect() }
    }

    /// Returns whether `member` could be elected, and therefore write, within the partition
    /// `group`.
    fn can_lead(&self, state: &State<N>, group: u8, member: usize) -> bool {
        let RaftMember { rank, voters, .. } = state[member];
        let votes = (0..N).filter(|other| contains(group & voters, *other) && state[*other].rank <= rank);
        contains(group & voters, member) && votes.count() >= (self.quorum)(count(voters))
    }

    fn can_write(&self, state: &State<N>, group: u8) -> bool {
        (0..N).any(|one| self.can_lead(state, group, one))
    }

    /// Returns the smallest equivalent state. Members are interchangeable, and only the order of
    /// the ranks matters.
    fn canonical(&self, state: &State<N>) -> State<N> {
        let mut ranks = state.map(|member| member.rank).to_vec();
        ranks.sort_unstable();
        ranks.dedup();
        let rank = |of: u8| u8::try_from(ranks.iter().position(|rank| *rank == of).unwrap()).unwrap();
        let renamed = |order: &[usize; N]| {
            let named = |members: u8| {
                order
                    .iter()
                    .enumerate()
                    .map(|(new, old)| u8::from(contains(members, *old)) << new)
                    .sum::<u8>()
            };
            order.map(|old| {
                let RaftMember { rank: of, voters, change } = state[old];
                RaftMember { rank: rank(of), voters: named(voters), change: named(change) }
            })
        };
        let sorted = |order: &&[usize; N]| order.is_sorted_by_key(|one| state[*one].rank);
        self.permutations.iter().filter(sorted).map(renamed).min().unwrap()
    }

    /// Returns the state after a new entry has reached the members in `reached`, and whether the
    /// entry is committed.
    fn replicate(&self, state: &State<N>, leader: usize, reached: u8, change: u8) -> (State<N>, bool) {
        let rank = state.iter().map(|member| member.rank).max().unwrap() + 1;
        let voters = state[leader].voters;
        let committed = count(reached & voters) >= (self.quorum)(count(voters));
        let mut after = *state;
        for one in (0..N).filter(|one| contains(reached, *one)) {
            after[one] = RaftMember { rank, voters, change };
        }
        if committed {
            after[leader].voters = change;
        }
        (after, committed)
    }

    /// Returns the states that can follow when `leader` is elected in `group` and possibly changes
    /// the voters.
    fn successors(&self, state: &State<N>, group: u8, leader: usize) -> Vec<State<N>> {
        let (others, own) = (group & !(1 << leader), 1 << leader);
        let mut all = Vec::new();
        for reached in subsets(others) {
            // A new leader's first entry commits its pending change. It proposes no other change
            // before then.
            let (led, committed) = self.replicate(state, leader, reached | own, state[leader].change);
            all.push(led);
            let voters = led[leader].voters;
            let rejoins = (0..N).filter(|one| contains(group & !voters, *one)).map(|one| voters | 1 << one);
            let should_evict = would_removal_increase_margin(count(voters & group), count(voters));
            let evictions = (0..N)
                .filter(|one| should_evict && contains(voters & !group, *one))
                .map(|one| voters & !(1 << one));
            for change in rejoins.chain(evictions).filter(|_| committed) {
                all.extend(
                    subsets(others).map(|receivers| self.replicate(&led, leader, receivers | own, change).0),
                );
            }
        }
        all
    }

    /// Returns the number of reachable states, or a state in which both sides of a partition could
    /// write.
    fn explore(&self) -> Result<usize, State<N>> {
        let start = [RaftMember { rank: 0, voters: Self::ALL, change: Self::ALL }; N];
        let (mut seen, mut new) = (HashSet::from([start]), vec![start]);
        while let Some(state) = new.pop() {
            if subsets(Self::ALL)
                .any(|one| self.can_write(&state, one) && self.can_write(&state, Self::ALL & !one))
            {
                return Err(state);
            }
            let sides = subsets(Self::ALL).flat_map(|group| (0..N).map(move |one| (group, one)));
            for (group, leader) in sides.filter(|(group, one)| self.can_lead(&state, *group, *one)) {
                let after =
                    self.successors(&state, group, leader).into_iter().map(|after| self.canonical(&after));
                new.extend(after.filter(|after| seen.insert(*after)));
            }
        }
        Ok(seen.len())
    }
}

#[test]
fn eviction_never_causes_split_brain() {
    assert_eq!(RaftModel::<4>::new(majority).explore(), Ok(3221));
    // With a quorum that is too small, the search must find split brain.
    assert!(RaftModel::<4>::new(|all| all / 2).explore().is_err());
}

/// The script must evict members in exactly the situations that `explain faults` assumes.
#[test]
fn the_keeper_evicts_only_if_fault_tolerance_improves() {
    let code = "from hacluster_node.etcd import keeper
for voters in range(1, 8):
    for alive in range(voters + 1):
        print(len(keeper.voters_to_evict(set(range(voters)), set(range(alive)))))";
    let expected = |(voters, alive): (usize, usize)| {
        if would_removal_increase_margin(alive, voters) { voters - alive } else { 0 }
    };
    let all = (1..8).flat_map(|voters| (0..=voters).map(move |alive| (voters, alive)));
    let expected: String = all.map(|one| format!("{}\n", expected(one))).collect();
    let output = Command::new("python3")
        .args(["-Bc", code])
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/node"))
        .output()
        .unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout), expected);
}
