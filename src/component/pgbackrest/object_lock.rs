//! Rules for `s3.object_lock_days`.
//!
//! A lock runs from the upload of an object. A restore needs the newest full backup and everything that was
//! written since, so the lock must outlast the longest interval between two full backups in the bucket.

use serde_json::Value;

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::value::schedule::longest_gap_days;

pub(super) const KEY: &str = "s3.object_lock_days";
const CODE: &str = "HAC-E315";

/// One day for the next full backup to finish, and one to notice a deletion and to restore.
const MIN_MARGIN_DAYS: u32 = 2;
const SUGGESTED_MARGIN_DAYS: u32 = 14;

pub(super) fn locked_days(inventory: &Inventory) -> Option<u32> {
    inventory.s3.object_lock_days.filter(|_| inventory.s3.enabled.on()).map(|days| days.0)
}

/// Rejects a lock that would not always cover a restorable backup, and warns about one that outlasts the
/// retention.
pub(crate) fn lock_period(inventory: &Inventory) -> Vec<Problem> {
    let Some(days) = locked_days(inventory) else { return Vec::new() };
    let text = |path: &str| inventory.setting(path).and_then(Value::as_str);
    let offsite = text("backup.offsite");
    if !inventory.has_built_in("backup") || (text("backup.repository") != Some("s3") && offsite.is_none()) {
        let message = format!("`{KEY}` protects the backups of PostgreSQL, but none are in this bucket");
        let help = Hint::remove_line()
            .then(", or store the backups in this bucket with `repository` or `offsite` in [backup]");
        return vec![inventory.problem(CODE, KEY, message).help(help)];
    }
    let gap: Option<u32> = text("backup.full").into_iter().chain(offsite).map(longest_gap_days).sum();
    let Some(gap) = gap else {
        let message =
            "a schedule in [backup] does not repeat every year, so the lock of the last backup would end";
        let help = "use schedules without a year for `full` and `offsite`";
        return vec![inventory.problem(CODE, KEY, message).help(help)];
    };
    if days < gap + MIN_MARGIN_DAYS {
        let message = format!(
            "the newest full backup in the bucket can be {gap} days old, so a lock of {days} days leaves no time to restore it"
        );
        let help = format!(
            "lock objects for at least {} days, preferably {}, or take full backups more often",
            gap + MIN_MARGIN_DAYS,
            gap + SUGGESTED_MARGIN_DAYS
        );
        return vec![inventory.problem(CODE, KEY, message).help(help)];
    }
    let number = |path: &str| inventory.setting(path).and_then(Value::as_u64);
    let retention = number("backup.offsite_retention_days").or(number("backup.retention_days"));
    let kept = retention.map(|retention| retention + u64::from(gap)).filter(|kept| *kept < u64::from(days));
    let warning = |kept: u64| {
        let message =
            format!("backups expire within {kept} days, but nobody can delete them for {days} days");
        let help =
            "shorten the lock, or raise the retention in [backup] so that the stored backups stay usable";
        inventory.problem("HAC-W315", KEY, message).warning().help(help)
    };
    kept.map(warning).into_iter().collect()
}
