//! Applies the `[[drift.known]]` entries, which accept specific drift until an expiry date.

use std::mem::take;

use crate::inventory::{Date, Inventory, KnownDrift};
use crate::report::drift::{DriftReport, Finding};
use crate::report::problems::line_of;
use crate::wildcard::matches;

/// Moves drift that an entry accepts on `today` from `report.drift` to `report.known`.
///
/// If `is_complete` is set, every resource was checked, so entries that match nothing are reported.
pub(super) fn set_apart(report: &mut DriftReport, inventory: &Inventory, today: &Date, whole: bool) {
    let known = &inventory.drift.known;
    let idle =
        known.iter().enumerate().filter(|(_, one)| !report.drift.iter().any(|drift| means(one, drift)));
    let remark = |(index, one): (usize, &KnownDrift)| {
        let place = inventory.place_of(&format!("drift.known[{index}]")).map(|place| line_of(&place));
        format!("No drift matches the drift.known entry {}: remove it from {}", one.what, place.unwrap_or_default())
    };
    let remarks: Vec<String> = idle.filter(|_| whole).map(remark).collect();
    report.remarks.extend(remarks);
    for mut drift in take(&mut report.drift) {
        // If several entries match, the one that expires last applies.
        let entry = known.iter().filter(|one| means(one, &drift)).max_by_key(|one| &one.until);
        let Some(KnownDrift { reason, until, .. }) = entry else {
            report.drift.push(drift);
            continue;
        };
        if until < today {
            drift.why = also(&drift.why, &format!("its drift.known entry expired after {until}: {reason}"));
            report.drift.push(drift);
        } else {
            drift.why = format!("until {until}: {reason}");
            report.known.push(drift);
        }
    }
}

fn also(why: &str, more: &str) -> String {
    if why.is_empty() { more.to_owned() } else { format!("{why}; {more}") }
}

/// Returns whether the entry matches the finding's full id, its `kind:name`, or its name alone
/// (such as a path).
fn means(one: &KnownDrift, drift: &Finding) -> bool {
    let label = drift.label();
    let name = label.split_once(':').map_or(label, |(_, name)| name);
    [&*drift.id, label, name].iter().any(|known| matches(&one.what, known))
}
