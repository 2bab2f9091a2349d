//! Rules for the SSH timeouts.

use std::time::Duration;

use crate::base::problem::Problem;
use crate::inventory::Inventory;

pub(crate) fn ssh(inventory: &Inventory) -> Vec<Problem> {
    let ssh = &inventory.ssh;
    let order = [
        ("ssh.connect_timeout", &ssh.connect_timeout, None),
        ("ssh.step_timeout", &ssh.step_timeout, Some(("connect_timeout", &ssh.connect_timeout))),
        ("ssh.run_timeout", &ssh.run_timeout, Some(("step_timeout", &ssh.step_timeout))),
    ];
    let mut problems = Vec::new();
    for (path, value, shorter) in order.into_iter().filter(|(path, ..)| inventory.is_written(path)) {
        let message = match shorter {
            Some((name, minimum)) if value.length() < minimum.length() => {
                format!("`{path}` is {value}, shorter than {name} ({minimum}), which it includes")
            }
            _ if value.length() < Duration::from_secs(1) => {
                format!("`{path}` is {value}; the minimum is 1s")
            }
            _ => continue,
        };
        let help = "the defaults are 10s to connect, 10m for a step and 2h for a run";
        problems.push(inventory.problem("HAC-E057", path, message).help(help));
    }
    if inventory.is_written("ssh.probe_timeout")
        && !(10..=600).contains(&ssh.probe_timeout.length().as_secs())
    {
        let message = format!("`ssh.probe_timeout` is {}; it must be from 10s to 10m", ssh.probe_timeout);
        problems.push(
            inventory
                .problem("HAC-E057", "ssh.probe_timeout", message)
                .help("a minute suits most slow machines"),
        );
    }
    problems
}
