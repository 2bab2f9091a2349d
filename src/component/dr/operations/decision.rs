//! Decides from the observed regions whether a change of roles is safe. Nothing here contacts a node.

use std::collections::BTreeSet;

use crate::base::printed_command::{HACLUSTER, static_message};
use crate::component::dr::facts::{MemberState, RegionState, Role};
use crate::inventory::product::dr::{SLOT_PREFIX, slot_of_region};
use crate::report::error::{Failure, Reason};
use crate::report::size::format_bytes;

/// The risks of a promotion that the operator has accepted.
#[derive(Debug, Default)]
pub(crate) struct PromotionConsent {
    /// The regions that are powered off or cut off from all clients.
    pub(crate) fenced: Vec<String>,
    pub(crate) accept_data_loss: bool,
}

/// The lag above which a planned switch would stop writes for too long.
const MAX_SWITCH_LAG: u64 = 64 << 20;

/// A region's name and state.
pub(crate) type NamedState<'a> = (&'a str, &'a RegionState);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Promotion {
    AlreadyPrimary,
    /// The other region with this index hands over without losing a commit.
    Switch(usize),
    /// No region is known to accept writes.
    Takeover,
}

fn refusal(message: &str, hint: impl Into<String>) -> Failure {
    Failure::new(Reason::Unsafe, format!("{message}; nothing was changed")).hint(hint.into())
}

/// Returns the index of the only primary among `regions`, if there is one.
pub(crate) fn find_primary(regions: &[NamedState<'_>]) -> Result<Option<usize>, Failure> {
    let mut primaries = regions.iter().enumerate().filter(|(_, (_, state))| state.role == Role::Primary);
    match (primaries.next(), primaries.next()) {
        (Some((_, (one, _))), Some((_, (other, _)))) => Err(split_brain(one, other)),
        (first, _) => Ok(first.map(|(index, _)| index)),
    }
}

fn split_brain(one: &str, other: &str) -> Failure {
    Failure::new(Reason::SplitBrain, format!("regions {one} and {other} both accept writes"))
        .hint(format!("run `{HACLUSTER} dr demote` with the inventory of the former primary region"))
}

fn check_not_paused((name, state): NamedState<'_>) -> Result<(), Failure> {
    if state.is_paused() {
        return Err(refusal(
            &format!("Patroni is paused in region {name}"),
            static_message!("run `{HACLUSTER} maintenance off` with that region's inventory"),
        ));
    }
    Ok(())
}

fn check_related((name, state): NamedState<'_>, others: &[NamedState<'_>]) -> Result<(), Failure> {
    others.iter().find(|(_, other)| state.is_unrelated_to(other)).map_or(Ok(()), |(other, _)| {
        let message = format!("regions {name} and {other} hold unrelated databases");
        Err(refusal(&message, static_message!("a new standby region must start without data; `{HACLUSTER} dr demote --reinit` replaces the data of an existing one")))
    })
}

pub(crate) fn plan_promotion(
    target: NamedState<'_>,
    others: &[NamedState<'_>],
    consent: &PromotionConsent,
) -> Result<Promotion, Failure> {
    let ((name, state), primary) = (target, find_primary(others)?);
    if state.role == Role::Primary {
        return primary
            .map_or(Ok(Promotion::AlreadyPrimary), |index| Err(split_brain(name, others[index].0)));
    }
    let Some(leader) = state.leader_state().filter(|_| state.role != Role::Unknown) else {
        return Err(refusal(
            &format!("region {name} has no reachable standby leader"),
            static_message!("check the region with `{HACLUSTER} status`"),
        ));
    };
    check_not_paused(target)?;
    if state.delay().is_some() {
        let message =
            format!("region {name} is delayed, and a promotion would replay all commits that it holds back");
        return Err(refusal(
            &message,
            static_message!("if you intend that, remove `delay` from [dr] and run `{HACLUSTER} apply` first"),
        ));
    }
    check_unlisted_regions(target, others, consent)?;
    let Some(index) = primary else {
        check_takeover(target, leader, others, consent)?;
        return check_senders(target, others).map(|()| Promotion::Takeover);
    };
    let lag = others[index].1.bytes_missing_from(leader) + leader.unreplayed_bytes;
    check_switch(target, others[index], lag, consent).map(|()| Promotion::Switch(index))
}

/// Returns the regions that have a replication slot although `dr.regions` does not list them. The names come
/// from the slots, so they are in lower case and have underscores instead of hyphens.
pub(crate) fn unlisted_regions<'a>(target: NamedState<'a>, others: &[NamedState<'a>]) -> BTreeSet<&'a str> {
    let all = || others.iter().copied().chain([target]);
    let slots = all().flat_map(|(_, state)| state.region_slots());
    let unlisted = slots.filter(|slot| all().all(|(name, _)| slot_of_region(name) != *slot));
    unlisted.filter_map(|slot| slot.strip_prefix(SLOT_PREFIX)).collect()
}

fn check_unlisted_regions(
    target: NamedState<'_>,
    others: &[NamedState<'_>],
    consent: &PromotionConsent,
) -> Result<(), Failure> {
    let is_fenced =
        |name: &str| consent.fenced.iter().any(|fenced| slot_of_region(fenced) == slot_of_region(name));
    unlisted_regions(target, others).into_iter().find(|name| !is_fenced(name)).map_or(Ok(()), |name| {
        let message = format!(
            "region {name} has a replication slot and may be the primary, but `dr.regions` does not list it"
        );
        Err(refusal(&message, "update the inventories, for example with `git pull`")
            .hint(format!("if the nodes of that region are powered off, pass --fenced {name}")))
    })
}

/// Fails if a region receives WAL from a server outside the listed regions, which may accept writes.
fn check_senders(target: NamedState<'_>, others: &[NamedState<'_>]) -> Result<(), Failure> {
    let all = || [target].into_iter().chain(others.iter().copied());
    let has_listed_sender = |name: &str| all().any(|(_, sender)| sender.is_sending_to(&slot_of_region(name)));
    all().find(|(name, state)| state.is_streaming() && !has_listed_sender(name)).map_or(Ok(()), |(name, _)| {
        Err(refusal(
            &format!("region {name} is still streaming from a server that this command cannot reach, which may accept writes"),
            "update the inventories, for example with `git pull`, or power that server's region off",
        ))
    })
}

/// Returns the epoch of a new promotion, which is higher than every epoch that a reachable region knows.
///
/// The time orders the promotion after those that no reachable region has seen. It comes from the region's
/// leader, because the nodes synchronize their clocks and the control machine may not.
pub(crate) fn next_epoch(target: &RegionState, others: &[NamedState<'_>]) -> u64 {
    let known = others.iter().map(|(_, other)| other.highest_known_epoch());
    known.fold(target.highest_known_epoch().max(target.time), u64::max) + 1
}

/// Checks that the primary region can hand over to `target`, which is `lag` bytes behind, without losing data.
fn check_switch(
    target: NamedState<'_>,
    primary: NamedState<'_>,
    lag: u64,
    consent: &PromotionConsent,
) -> Result<(), Failure> {
    let ((name, state), (old_name, _)) = (target, primary);
    check_not_paused(primary)?;
    check_related(target, &[primary])?;
    if consent.fenced.iter().any(|fenced| fenced == old_name) {
        return Err(refusal(
            &format!("region {old_name} is not fenced: it accepts writes"),
            "omit --fenced to switch without losing data",
        ));
    }
    if !state.is_streaming() {
        let hint = format!(
            "repair the replication, or first stop the writes with `{HACLUSTER} dr demote` in {old_name}"
        );
        return Err(refusal(&format!("region {name} does not stream from {old_name}"), hint));
    }
    if lag > MAX_SWITCH_LAG {
        return Err(refusal(
            &format!("region {name} lags by {}", format_bytes(lag)),
            static_message!("wait until `{HACLUSTER} dr status` shows that it has caught up"),
        ));
    }
    Ok(())
}

fn check_takeover(
    (name, state): NamedState<'_>,
    leader: &MemberState,
    others: &[NamedState<'_>],
    consent: &PromotionConsent,
) -> Result<(), Failure> {
    for (other_name, other) in others {
        if other.role == Role::Unknown && state.is_streaming() {
            let message =
                format!("region {name} is still streaming, so {other_name} may be accepting writes");
            return Err(refusal(
                &message,
                format!("restore SSH access to {other_name} for a planned switch, or power its nodes off"),
            ));
        }
        if other.role == Role::Unknown && !consent.fenced.iter().any(|fenced| fenced == other_name) {
            let hint = format!(
                "power its nodes off or cut them off from all clients, then pass --fenced {other_name}"
            );
            return Err(refusal(&format!("cannot verify that region {other_name} accepts no writes"), hint));
        }
        let missing = other.bytes_missing_from(leader);
        let risk = if state.role == Role::Fenced && other.epoch() > state.epoch() {
            format!("region {other_name} was the primary after {name}")
        } else if missing > 0 {
            format!("region {other_name} has {} of WAL that {name} lacks", format_bytes(missing))
        } else if other.role == Role::Fenced && !other.unread.is_empty() {
            format!("cannot read the WAL position of {} in region {other_name}", other.unread.join(", "))
        } else {
            continue;
        };
        if !consent.accept_data_loss {
            return Err(refusal(&risk, format!("promote {other_name} instead, or pass --accept-data-loss")));
        }
    }
    Ok(())
}

/// Fails if the region cannot be fenced, or cannot become a standby of `primary` afterwards.
pub(crate) fn check_demotion(
    region: NamedState<'_>,
    primary: Option<NamedState<'_>>,
    is_reinit: bool,
) -> Result<(), Failure> {
    let (name, state) = region;
    if state.config.is_null() {
        return Err(refusal(
            &format!("cannot read Patroni's configuration in region {name}"),
            static_message!("check the region with `{HACLUSTER} status`"),
        ));
    }
    check_not_paused(region)?;
    match primary {
        None if is_reinit || matches!(state.role, Role::Standby | Role::Fenced) => Err(refusal(
            &format!("there is no reachable primary region for {name} to follow"),
            static_message!("see `{HACLUSTER} dr status`"),
        )),
        // The guard of the other region would fence it, which would leave no primary.
        Some((other, primary)) if state.epoch() > primary.epoch() => Err(refusal(
            &format!("region {name} was promoted after {other}"),
            format!("demote {other} first"),
        )),
        _ => Ok(()),
    }
}

/// Returns the data that a fenced region loses when it follows `primary`, if it loses any. Fails if
/// `pg_rewind` cannot make the region follow.
pub(crate) fn rejoin_loss(
    (name, state): NamedState<'_>,
    (primary_name, primary): NamedState<'_>,
) -> Result<Option<String>, Failure> {
    let Some(leader) = primary.leader_state() else {
        return Err(refusal(
            &format!("region {primary_name} has no primary"),
            static_message!("see `{HACLUSTER} dr status`"),
        ));
    };
    // Two regions that are cut off from each other choose the same number for their next timeline.
    let last_common = primary.config["promotion"]["timeline"].as_u64().unwrap_or(u64::MAX);
    let has_own_timeline =
        |member: &MemberState| member.timeline > last_common || !leader.history.starts_with(&member.history);
    if state.is_unrelated_to(primary) || state.members.values().any(has_own_timeline) {
        let message =
            format!("region {name} stays fenced: it has its own timeline, so it cannot be rewound safely");
        return Err(Failure::new(Reason::Unsafe, message)
            .hint(format!("pass --reinit to set its data aside and copy {primary_name}")));
    }
    Ok(match state.bytes_missing_from(leader) {
        0 if state.unread.is_empty() => None,
        0 => Some(format!("{} may have WAL that {primary_name} lacks", state.unread.join(", "))),
        bytes => Some(format!("{name} has {} of WAL that {primary_name} lacks", format_bytes(bytes))),
    })
}

/// Fails if applying an inventory could create a second database, or has no database to copy.
pub(crate) fn check_bootstrap(
    region: NamedState<'_>,
    is_initial_primary: bool,
    others: &[NamedState<'_>],
    slot: &str,
) -> Result<(), Failure> {
    let (name, state) = region;
    check_related(region, others)?;
    let primary = find_primary(others)?.map(|index| others[index]);
    if state.role == Role::Primary {
        return primary.map_or(Ok(()), |(other, _)| Err(split_brain(name, other)));
    }
    // Patroni reads the initial role only on a member without data, and only if etcd has no configuration.
    if !state.config.is_null() || !state.has_empty_member {
        return Ok(());
    }
    if !is_initial_primary {
        return match primary {
            Some((_, primary)) if primary.config["slots"].get(slot).is_some() => Ok(()),
            Some((other, _)) => Err(refusal(
                &format!("region {other} has no replication slot for {name}"),
                format!("apply the inventory of {other} first"),
            )),
            None if state.role == Role::Empty => Err(refusal(
                &format!("region {name} has no reachable primary region to copy"),
                "first apply the inventory that has initial_role = \"primary\", or promote a region",
            )),
            None => Ok(()),
        };
    }
    check_others_are_empty(name, others)
}

fn check_others_are_empty(name: &str, others: &[NamedState<'_>]) -> Result<(), Failure> {
    match others.iter().find(|(_, other)| other.role != Role::Empty) {
        None => Ok(()),
        Some((other, found)) if found.role == Role::Unknown => {
            let message = format!(
                "refusing to create a database in {name}: cannot verify that region {other} has none"
            );
            Err(refusal(
                &message,
                format!("make the nodes of {other} reachable; see `{HACLUSTER} dr status`"),
            ))
        }
        Some((other, _)) => {
            let message =
                format!("refusing to create an empty database in {name}: region {other} has the data");
            Err(refusal(
                &message,
                format!("set initial_role = \"standby\" in [dr], so that {name} copies the primary region"),
            ))
        }
    }
}
