//! Reads the concurrency limits in `[limits]`, and checks them against the limits that steps use.

use std::collections::BTreeSet;

use crate::base::problem::Problem;
use crate::exec::Parallelism;
use crate::inventory::{Inventory, nearest};
use crate::playbook::{DATA_BACKUP, Playbook};

/// The built-in limit on the number of hosts that are changed at once. No step refers to it.
const HOSTS_LIMIT: &str = "hosts";

/// Returns the concurrency limits. `flag` is the host limit from the command line, which overrides
/// the inventory.
pub(crate) fn parallelism(inventory: &Inventory, flag: Option<u32>) -> Parallelism {
    let number = |number: u32| usize::try_from(number).unwrap_or(usize::MAX);
    let hosts = flag.or_else(|| inventory.limits.get(HOSTS_LIMIT).copied()).map(number);
    let named = inventory.limits.iter().map(|(name, limit)| (name.clone(), number(*limit)));
    // Unlike `serial`, a limit does not require that the quorums can spare the node.
    let named = [(DATA_BACKUP.to_owned(), 1)].into_iter().chain(named);
    Parallelism { hosts: hosts.unwrap_or(Parallelism::default().hosts), named: named.collect() }
}

/// Returns an error for each limit that no step in any playbook uses.
pub(crate) fn check_unused_limits(inventory: &Inventory, playbooks: &[Playbook]) -> Vec<Problem> {
    if inventory.limits.is_empty() {
        return Vec::new();
    }
    let steps = playbooks.iter().flat_map(Playbook::steps);
    let known: BTreeSet<&str> = steps.filter_map(|step| step.limit.as_deref()).chain([HOSTS_LIMIT]).collect();
    let unknown = inventory.limits.keys().filter(|name| !known.contains(name.as_str()));
    let problem = |name: &String| {
        let location = inventory.name_of(&format!("limits.{name}"), name)?;
        let message = format!("`limits.{name}` has no effect: no step has `limit = {name:?}`");
        let help = match nearest(name, known.iter().copied()) {
            Some(near) => format!("did you mean `{near}`?"),
            None => format!("available limits: {}", known.iter().copied().collect::<Vec<_>>().join(", ")),
        };
        Some(Problem::error(&location.source, "HAC-E043", location.span, message).help(help))
    };
    unknown.filter_map(problem).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{inventory, playbook};

    const TINY: &str = "[cluster]\nname = \"tiny\"\nha = false\n[network]\nsubnet = \"10.0.0.0/24\"\n\
                        [[node]]\nname = \"n1\"\naddress = \"10.0.0.11\"\n";

    fn inventory_with(limits: &str) -> Inventory {
        inventory::parse("cluster.toml", format!("{TINY}{limits}").as_bytes()).unwrap()
    }

    #[test]
    fn flag_overrides_the_table_which_overrides_the_default() {
        let hosts = |limits: &str, flag| parallelism(&inventory_with(limits), flag).hosts;
        assert_eq!(hosts("", None), 64);
        assert_eq!(hosts("[limits]\nhosts = 3\n", None), 3);
        assert_eq!(hosts("[limits]\nhosts = 3\n", Some(5)), 5);
        let named = parallelism(&inventory_with("[limits]\npackages = 2\n"), None).named;
        assert_eq!(named, [("data_backup".to_owned(), 1), ("packages".to_owned(), 2)].into());
    }

    #[test]
    fn unused_limit_is_an_error() {
        let playbooks = playbook::built_in().unwrap();
        assert_eq!(
            check_unused_limits(&inventory_with("[limits]\nhosts = 3\npackages = 2\n"), &playbooks),
            []
        );
        let problem = &check_unused_limits(&inventory_with("[limits]\npackage = 2\n"), &playbooks)[0];
        insta::assert_snapshot!(problem, @r#"cluster.toml:10:1: error[HAC-E043]: `limits.package` has no effect: no step has `limit = "package"`"#);
        assert_eq!(problem.help.as_deref(), Some("did you mean `packages`?"));
    }
}
