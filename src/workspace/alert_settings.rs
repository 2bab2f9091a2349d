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
            let help = match nearest(name, alerts().map(|alert| alert.name.get_ref().as_str())) {
                Some(near) => format!("did you mean {near}?"),
                None => "docs/reference/alerts.md lists the built-in alerts".to_owned(),
            };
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
