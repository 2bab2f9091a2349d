//! Applies the `[[drift.known]]` entries, which accept specific drift until an expiry date.

use std::mem::take;

use crate::base::wildcard::matches;
use crate::inventory::{Date, Inventory, KnownDrift};
use crate::plan::renames::Renames;
use crate::report::drift::{DriftFinding, DriftReport};
use crate::report::problems::format_location;

/// Moves the drift that a `[[drift.known]]` entry accepts on `today` from `report.drift` to `report.known`.
///
/// If `is_complete` is set, every resource was checked, so entries that match nothing are reported.
pub(crate) fn separate_known_drift(
    report: &mut DriftReport,
    inventory: &Inventory,
    renames: &Renames,
    today: &Date,
    is_complete: bool,
) {
    let entry_matches = |entry: &KnownDrift, drift: &DriftFinding| {
        renames.former_ids(&drift.id).chain([&*drift.id]).any(|id| matches_id(entry, id))
    };
    let known = &inventory.drift.known;
    let unused = known
        .iter()
        .enumerate()
        .filter(|(_, known_drift)| !report.drift.iter().any(|drift| entry_matches(known_drift, drift)));
    let remark = |(index, known_drift): (usize, &KnownDrift)| {
        let location = inventory
            .location_of(&format!("drift.known[{index}]"))
            .map(|location| format_location(&location));
        format!(
            "No drift matches the drift.known entry {}: remove it from {}",
            known_drift.resource,
            location.unwrap_or_default()
        )
    };
    let remarks: Vec<String> = unused.filter(|_| is_complete).map(remark).collect();
    report.remarks.extend(remarks);
    for mut drift in take(&mut report.drift) {
        // If several `[[drift.known]]` entries match, the entry that expires last applies.
        let entry = known
            .iter()
            .filter(|known_drift| entry_matches(known_drift, &drift))
            .max_by_key(|one| &one.until);
        let Some(KnownDrift { reason, until, .. }) = entry else {
            report.drift.push(drift);
            continue;
        };
        if until < today {
            drift.why =
                append_reason(&drift.why, &format!("its drift.known entry expired after {until}: {reason}"));
            report.drift.push(drift);
        } else {
            drift.why = format!("until {until}: {reason}");
            report.known.push(drift);
        }
    }
}

fn append_reason(why: &str, more: &str) -> String {
    if why.is_empty() { more.to_owned() } else { format!("{why}; {more}") }
}

/// Returns whether the entry matches a resource's full id, its `kind:name`, or its name alone
/// (such as a path).
fn matches_id(entry: &KnownDrift, id: &str) -> bool {
    let label = id.split_once('/').map_or(id, |(_, label)| label);
    let name = label.split_once(':').map_or(label, |(_, name)| name);
    [id, label, name].iter().any(|known| matches(&entry.resource, known))
}
