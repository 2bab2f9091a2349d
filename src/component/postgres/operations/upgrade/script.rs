//! The scripts that upgrade a server's data to another major version with `pg_upgrade`.

use crate::base::shell::words;
use crate::inventory::Inventory;

pub(super) const FUNCTIONS: &str = include_str!("upgrade.sh");

/// The way in which `pg_upgrade` transfers the files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Transfer {
    Copy,
    Link,
}

impl Transfer {
    /// Returns the script that only checks whether the upgrade is possible. The old server may be running.
    pub(crate) fn check_script(self, inventory: &Inventory) -> String {
        format!("{} --check", self.upgrade_script(inventory))
    }

    /// Returns the script for the host with the newest data.
    pub(crate) fn upgrade_script(self, inventory: &Inventory) -> String {
        call(if self == Self::Link { "upgrade link" } else { "upgrade copy" }, inventory)
    }
}

/// Returns the script whose output [`interrupted_upgrade`] reads.
pub(crate) fn progress_script(inventory: &Inventory) -> String {
    call("upgrade_progress", inventory)
}

fn call(function: &str, inventory: &Inventory) -> String {
    let programs = format!("/usr/lib/postgresql/{}/bin", *inventory.postgres.version);
    format!(
        "{}{FUNCTIONS}\nset -u\n{function} {}",
        crate::component::patroni::local_function(),
        words([&*data_directory(inventory), &programs])
    )
}

pub(crate) fn data_directory(inventory: &Inventory) -> String {
    inventory.context()["postgres"]["data"].as_str().unwrap_or_default().to_owned()
}

/// An upgrade that has stopped all members.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct InterruptedUpgrade {
    pub primary: String,
    pub from_version: u32,
    pub is_converted: bool,
}

/// Finds the member with the newest data in each member's output of [`progress_script`]. Returns `None` unless that
/// member has the converted data, or was shut down as the primary while all others were replicas.
pub(crate) fn interrupted_upgrade(outputs: &[(String, String)]) -> Option<InterruptedUpgrade> {
    let with_state = |state: &str| -> Vec<_> {
        outputs.iter().filter(|(_, output)| output.lines().nth(1) == Some(state)).collect()
    };
    let (converted, stopped) = (with_state("converted"), with_state("shut down"));
    let (host, output) = match (converted.as_slice(), stopped.as_slice()) {
        ([one], _) => one,
        ([], [one]) if with_state("shut down in recovery").len() + 1 == outputs.len() => one,
        _ => return None,
    };
    let from_version = output.lines().next()?.parse().ok()?;
    Some(InterruptedUpgrade { primary: host.clone(), from_version, is_converted: !converted.is_empty() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upgrade_resumes_only_on_the_member_with_the_newest_data() {
        let resume = |states: [&str; 3]| {
            let outputs = ["a", "b", "c"].into_iter().zip(states);
            let outputs: Vec<_> =
                outputs.map(|(host, state)| (host.to_owned(), format!("15\n{state}\n"))).collect();
            interrupted_upgrade(&outputs).map(|found| (found.primary, found.from_version, found.is_converted))
        };
        let replica = "shut down in recovery";
        assert_eq!(resume([replica, "shut down", replica]), Some(("b".to_owned(), 15, false)));
        assert_eq!(resume([replica, replica, "converted"]), Some(("c".to_owned(), 15, true)));
        assert_eq!(resume(["in production", "shut down", replica]), None, "a crashed primary has newer data");
        assert_eq!(resume(["shut down", "shut down", replica]), None);
        assert_eq!(resume(["", "shut down", replica]), None);
    }
}
