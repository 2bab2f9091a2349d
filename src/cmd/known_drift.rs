//! Owns which drift may stay for a while: what `[[drift.known]]` names, until its day. Must
//! not know how drift is found or shown.

use std::mem::take;

use crate::inventory::{Date, Inventory, KnownDrift};
use crate::renames::Renames;
use crate::report::drift::{DriftReport, Finding};
use crate::report::problems::line_of;
use crate::wildcard::matches;

/// Sets apart what is known on `today`. `whole`: everything was looked at, so an entry that
/// means nothing is told.
pub(super) fn set_apart(
    report: &mut DriftReport,
    inventory: &Inventory,
    renames: &Renames,
    today: &Date,
    whole: bool,
) {
    let means = |one: &KnownDrift, drift: &Finding| {
        renames.former_ids(&drift.id).chain([&*drift.id]).any(|id| means(one, id))
    };
    let known = &inventory.drift.known;
    let idle =
        known.iter().enumerate().filter(|(_, one)| !report.drift.iter().any(|drift| means(one, drift)));
    let remark = |(index, one): (usize, &KnownDrift)| {
        let place = inventory.place_of(&format!("drift.known[{index}]")).map(|place| line_of(&place));
        format!("Nothing drifted that is known as {}: remove it from {}", one.what, place.unwrap_or_default())
    };
    let remarks: Vec<String> = idle.filter(|_| whole).map(remark).collect();
    report.remarks.extend(remarks);
    for mut drift in take(&mut report.drift) {
        // The entry that lasts longest counts.
        let entry = known.iter().filter(|one| means(one, &drift)).max_by_key(|one| &one.until);
        let Some(KnownDrift { reason, until, .. }) = entry else {
            report.drift.push(drift);
            continue;
        };
        if until < today {
            drift.why = also(&drift.why, &format!("it was known until {until}, which is over: {reason}"));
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

/// By its id, by kind and name, or by its name alone: a path.
fn means(one: &KnownDrift, id: &str) -> bool {
    let label = id.split_once('/').map_or(id, |(_, label)| label);
    let name = label.split_once(':').map_or(label, |(_, name)| name);
    [id, label, name].iter().any(|known| matches(&one.what, known))
}
