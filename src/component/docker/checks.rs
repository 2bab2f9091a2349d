//! Validation of `[docker]`.

use crate::base::fix::Fix;
use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::component::postgres::checks::parameters::problem_at_key;
use crate::component::service_parameters::built_in_table;
use crate::inventory::check::networks::free_network;
use crate::inventory::product::native_settings::DOCKER_DAEMON_KEYS;
use crate::inventory::{Inventory, nearest};

/// Warns about a key of `docker.daemon` that differs from a common one only in its separators or one letter.
pub(crate) fn misspelled_daemon_keys(inventory: &Inventory) -> Vec<Problem> {
    let problem = |name: &String| {
        let plain = name.replace('_', "-").to_lowercase();
        let near = nearest(&plain, DOCKER_DAEMON_KEYS.into_iter()).filter(|near| *near != name.as_str())?;
        // Short keys such as `ip` and `log-opts` are valid, and also resemble other keys.
        if near != plain && (plain.len() < 9 || strsim::damerau_levenshtein(&plain, near) > 1) {
            return None;
        }
        let message = format!("Docker does not start with an unknown key such as `{name}`");
        let problem = problem_at_key(inventory, "HAC-W402", &format!("docker.daemon.{name}"), name, message);
        let span = problem.location().span;
        let fix =
            (problem.source.text.get(span.clone()) == Some(name.as_str())).then(|| Fix::exact(span, near));
        Some(problem.warning().help(format!("did you mean `{near}`?")).fix(fix))
    };
    built_in_table(inventory, "docker.daemon")
        .into_iter()
        .flat_map(serde_json::Map::keys)
        .filter_map(problem)
        .collect()
}

/// Rejects a container network that overlaps a LAN or a Kubernetes network, whose addresses Docker would
/// route to its own bridge.
pub(crate) fn overlapping_subnet(inventory: &Inventory) -> Vec<Problem> {
    let Some(subnet) = inventory.container_network() else { return Vec::new() };
    let overlapping =
        inventory.inside().into_iter().find(|other| subnet.range().overlap(other.range()).is_some());
    let problem = overlapping.map(|other| {
        let message = format!("the container network {subnet} overlaps the cluster's network {other}");
        inventory.problem("HAC-E028", "docker.subnet", message).help(
            Hint::set("write", "subnet", format!("\"{}\"", free_network(inventory, "docker.subnet")))
                .in_table("docker")
                .then(", or another private network"),
        )
    });
    problem.into_iter().collect()
}
