//! Chooses the node that performs the recovery, and decides whether that node can keep its old data
//! directory.

use std::cmp::Reverse;

use super::members::MemberState;
use crate::component::pgbackrest::Lsn;
use crate::report::error::{Failure, Reason};
use crate::report::size::format_bytes;

/// The extra disk space, in bytes, for the replayed WAL and for the live server to keep writing.
const HEADROOM: u64 = 512 << 20;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Placement {
    pub member: usize,
    /// The reason why the data directory is overwritten, or `None` if the old directory is kept.
    pub in_place: Option<String>,
}

fn required_bytes(backup_size: u64) -> u64 {
    backup_size + backup_size / 5 + HEADROOM
}

fn shortage(state: &MemberState, free: u64, backup_size: u64) -> Option<String> {
    let required = required_bytes(backup_size);
    (free < required).then(|| {
        format!(
            "{} has {} free, but a restored copy of the data needs {}",
            state.host,
            format_bytes(free),
            format_bytes(required)
        )
    })
}

/// Returns the members that `--on` allows, starting with the member that has the newest data.
fn candidates<'s>(
    states: &'s [MemberState],
    on: Option<&str>,
) -> Result<Vec<(usize, &'s MemberState)>, Failure> {
    let mut all: Vec<_> =
        states.iter().enumerate().filter(|(_, state)| on.is_none_or(|on| on == state.host)).collect();
    all.sort_by_key(|(_, state)| {
        let checkpoint = state.checkpoint.as_deref().and_then(|lsn| lsn.parse::<Lsn>().ok());
        Reverse((state.is_primary, state.timeline, checkpoint))
    });
    if all.is_empty() {
        return Err(Failure::new(
            Reason::Unreachable,
            format!("{} is unreachable", on.unwrap_or("every node")),
        ));
    }
    Ok(all)
}

/// Chooses the node for a restore that replaces the live data.
///
/// A node that can keep its old data is preferred. Otherwise a replica is overwritten, so that the
/// primary keeps serving during recovery.
pub(crate) fn for_replacement(
    states: &[MemberState],
    on: Option<&str>,
    size: u64,
) -> Result<Placement, Failure> {
    let mut candidates = candidates(states, on)?;
    candidates.retain(|(_, state)| state.can_lead);
    let obstacle = |state: &MemberState| match &state.unmovable {
        Some(directory) => Some(format!("{directory} on {} cannot be renamed", state.host)),
        None => shortage(state, state.free_bytes, size),
    };
    let best = candidates.iter().min_by_key(|(_, state)| obstacle(state).map(|_| state.is_primary));
    let (member, state) = best.ok_or_else(|| {
        let message =
            "the restored node must become the primary, but all available nodes have failover_priority = 0";
        Failure::new(Reason::Unsafe, message)
            .hint("choose another node with --on, or raise failover_priority")
    })?;
    Ok(Placement { member: *member, in_place: obstacle(state) })
}

/// Chooses the node for a temporary instance, preferring a replica with enough free space.
pub(crate) fn for_side_restore(
    states: &[MemberState],
    on: Option<&str>,
    size: u64,
) -> Result<usize, Failure> {
    let space_problem = |state: &MemberState| shortage(state, state.free_bytes_beside, size);
    let candidates = candidates(states, on)?;
    let best = candidates
        .iter()
        .min_by_key(|(member, state)| (space_problem(state).is_some(), state.is_primary, *member));
    let member = best.map_or(0, |(member, _)| *member);
    space_problem(&states[member])
        .map_or(Ok(member), |cause| Err(Failure::new(Reason::Host, cause).hint("nothing was changed")))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SIZE: u64 = 1 << 30;

    /// Returns three nodes, of which the second is the primary.
    fn nodes(free_gigabytes: [u64; 3]) -> Vec<MemberState> {
        let node = |(at, free): (usize, u64)| MemberState {
            host: format!("n{at}"),
            can_lead: true,
            is_primary: at == 1,
            free_bytes: free << 30,
            free_bytes_beside: free << 30,
            ..MemberState::default()
        };
        free_gigabytes.into_iter().enumerate().map(node).collect()
    }

    fn chosen_member(states: &[MemberState], on: Option<&str>) -> (usize, bool) {
        let placement = for_replacement(states, on, SIZE).unwrap();
        (placement.member, placement.in_place.is_some())
    }

    #[test]
    fn the_primary_is_overwritten_only_as_a_last_resort() {
        assert_eq!(chosen_member(&nodes([9, 9, 9]), None), (1, false));
        assert_eq!(chosen_member(&nodes([1, 1, 9]), None), (2, false));
        assert_eq!(chosen_member(&nodes([1, 1, 1]), None), (0, true));
        assert_eq!(chosen_member(&nodes([9, 1, 9]), Some("n1")), (1, true));
    }

    #[test]
    fn a_mount_point_is_restored_in_place() {
        let mut states = nodes([9, 9, 9]);
        states[1].unmovable = Some("/data".to_owned());
        assert_eq!(chosen_member(&states, Some("n1")), (1, true));
    }

    #[test]
    fn a_node_that_cannot_be_promoted_is_not_chosen() {
        let mut states = nodes([1, 1, 9]);
        states[2].can_lead = false;
        assert_eq!(chosen_member(&states, None), (0, true));
        assert_eq!(for_replacement(&states, Some("n2"), SIZE).unwrap_err().reason, Reason::Unsafe);
    }

    #[test]
    fn a_side_restore_goes_to_a_replica_with_room() {
        let side = |free, on| for_side_restore(&nodes(free), on, SIZE).map_err(|failure| failure.reason);
        assert_eq!(side([9, 9, 9], None), Ok(0));
        assert_eq!(side([1, 9, 1], None), Ok(1));
        assert_eq!(side([1, 9, 9], Some("n0")), Err(Reason::Host));
        assert_eq!(side([9, 9, 9], Some("n7")), Err(Reason::Unreachable));
    }
}
