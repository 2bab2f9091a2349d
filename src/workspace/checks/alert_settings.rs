//! Checks the alert names and thresholds in `[monitoring]` against the alerts that playbooks declare.

use serde_json::Value;

use crate::base::problem::Problem;
use crate::inventory::{Inventory, nearest};
use crate::playbook::{Alert, Playbook};

const CODE: &str = "HAC-E231";

pub(crate) fn check(inventory: &Inventory, playbooks: &[Playbook]) -> Vec<Problem> {
    let setting = |key| inventory.setting(key).filter(|_| inventory.is_monitored());
    let thresholds = setting("monitoring.thresholds").and_then(Value::as_object).into_iter().flatten();
    let disabled = setting("monitoring.disable").and_then(Value::as_array).into_iter().flatten();
    let alerts = || playbooks.iter().flat_map(|playbook| &playbook.monitoring().alerts);
    let find = |path: &str, name: &str| {
        alerts().find(|alert| alert.name.get_ref() == name).ok_or_else(|| {
            let help =
                name_hint(name, &alerts().map(|alert| alert.name.get_ref().as_str()).collect::<Vec<_>>());
            inventory.problem(CODE, path, format!("no alert is named {name}")).help(help)
        })
    };
    let invalid_thresholds = thresholds.filter_map(|(name, value)| {
        let path = format!("monitoring.thresholds.{name}");
        find(&path, name).map_or_else(Some, |alert| {
            let (message, help) = threshold_error(alert, value.as_u64()?)?;
            Some(inventory.problem(CODE, &path, message).help(help))
        })
    });
    let unknown_names = disabled
        .enumerate()
        .filter_map(|(at, name)| find(&format!("monitoring.disable[{at}]"), name.as_str()?).err());
    invalid_thresholds.chain(unknown_names).collect()
}

/// Returns the hint for an unknown alert name, which is misspelled or comes from another rule set.
fn name_hint(name: &str, known: &[&str]) -> String {
    const REFERENCE: &str = "docs/reference/alerts.md lists the built-in alerts";
    if let Some(near) = nearest(name, known.iter().copied()) {
        return format!("did you mean {near}?");
    }
    // The first word of a built-in name is its subject, such as Disk or Redis.
    let has_subject = |other: &&str| {
        let end = other.char_indices().skip(1).find(|(_, c)| c.is_uppercase()).map(|(at, _)| at);
        end.is_some_and(|end| name.to_lowercase().contains(&other[..end].to_lowercase()))
    };
    let related: Vec<&str> = known.iter().copied().filter(has_subject).collect();
    if related.is_empty() {
        REFERENCE.to_owned()
    } else {
        format!("use one of {}; {REFERENCE}", related.join(", "))
    }
}

/// Returns the message and the hint if `value` is not a valid threshold for `alert`.
fn threshold_error(alert: &Alert, value: u64) -> Option<(String, String)> {
    let name = &alert.name;
    let Some(default) = alert.threshold else {
        let help = format!("remove the key; to turn the alert off, write disable = [\"{name}\"]");
        return Some((format!("the alert {name} has no threshold"), help));
    };
    (alert.unit.as_deref() == Some("percent") && !(1..100).contains(&value)).then(|| {
        let help = format!("write a number from 1 to 99; the default is {default}");
        (format!("the threshold of {name} is a percentage, but is set to {value}"), help)
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_name_of_another_rule_set_gets_the_alerts_of_its_subject() {
        let hint = super::name_hint("HostOutOfDiskSpace", &["DiskAlmostFull", "NodeDown", "DiskFillingUp"]);
        assert!(hint.starts_with("use one of DiskAlmostFull, DiskFillingUp;"), "{hint}");
    }
}
