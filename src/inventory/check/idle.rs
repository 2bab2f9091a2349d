//! Owns the rule that a key which changes nothing is told of. Must not know what the
//! others do.

use crate::inventory::Inventory;
use crate::problem::Problem;

/// Key, warning code, the condition under which the key has no effect, message and hint.
type Idle = (&'static str, &'static str, fn(&Inventory) -> bool, &'static str, &'static str);

const IDLE: &[Idle] = &[
    (
        "cluster.ha",
        "HAC-W010",
        |i| !i.cluster.ha && i.votes().hosts.len() > 1,
        "`cluster.ha` is false, and several hosts have votes: they take over from each other all the same",
        "remove the line",
    ),
    (
        "vip.ingress",
        "HAC-W108",
        |i| !["ingress", "metallb", "dns"].iter().any(|table| i.is_written(table)),
        "`vip.ingress` is where [ingress] serves HTTPS, and this file has no such table",
        "add the table [ingress], or remove the line",
    ),
    (
        "vip.kubernetes",
        "HAC-W109",
        |i| !i.is_written("k3s"),
        "`vip.kubernetes` is where the Kubernetes API answers, and this file has no [k3s]",
        "add the table [k3s], or remove the line",
    ),
    (
        "truenas.dataset",
        "HAC-W110",
        |i| i.truenas.enabled.on() && i.truenas.runs_on.is_none(),
        "`truenas.dataset` is where TrueNAS keeps the machine that hacluster makes, and no `runs_on` asks for one",
        "add runs_on with the address of TrueNAS, or remove the line",
    ),
];

pub(super) fn keys(inventory: &Inventory) -> Vec<Problem> {
    let idle = IDLE.iter().filter(|(key, _, idle, ..)| inventory.is_written(key) && idle(inventory));
    let problem =
        |(key, code, _, message, help): &Idle| inventory.problem(code, key, *message).warning().help(*help);
    idle.map(problem).collect()
}
