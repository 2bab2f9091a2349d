//! Warns about keys that are set but have no effect.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;

/// A rule for a key that can be without effect: the key, the warning code, the condition under which the key
/// has no effect, the message and the hint.
type UnusedKey = (&'static str, &'static str, fn(&Inventory) -> bool, &'static str, fn() -> Hint);

const UNUSED_KEYS: &[UnusedKey] = &[
    (
        "cluster.ha",
        "HAC-W010",
        |i| !i.cluster.ha && i.votes().hosts.len() > 1,
        "`cluster.ha` is false, but several nodes run etcd, so failover still happens",
        Hint::remove_line,
    ),
    (
        "vip.ingress",
        "HAC-W108",
        |i| !["ingress", "metallb", "dns"].iter().any(|table| i.is_written(table)),
        "`vip.ingress` has no effect because the inventory has no [ingress] table",
        || Hint::remove_line().then(", or add the table [ingress]"),
    ),
    (
        "vip.kubernetes",
        "HAC-W109",
        |i| !i.is_written("k3s"),
        "`vip.kubernetes` has no effect because the inventory has no [k3s] table",
        || Hint::remove_line().then(", or add the table [k3s]"),
    ),
    (
        "vip.edge",
        "HAC-W266",
        |i| !i.is_written("edge"),
        "`vip.edge` has no effect because the inventory has no [edge] table",
        || Hint::remove_line().then(", or add the table [edge]"),
    ),
    (
        "truenas.dataset",
        "HAC-W110",
        |i| i.truenas.enabled.on() && i.truenas.runs_on.is_none(),
        "`truenas.dataset` has no effect because hacluster creates no machine on TrueNAS without `runs_on`",
        || "add runs_on with the address of TrueNAS, or remove the line".into(),
    ),
    (
        "truenas.snapshot_retention_days",
        "HAC-W139",
        |i| i.truenas.enabled.on() && i.truenas.runs_on.is_none(),
        "`truenas.snapshot_retention_days` has no effect because hacluster does not manage TrueNAS without `runs_on`",
        || "add runs_on with the address of TrueNAS, or remove the line".into(),
    ),
];

pub(crate) fn warnings(inventory: &Inventory) -> Vec<Problem> {
    let unused = UNUSED_KEYS
        .iter()
        .filter(|(key, _, is_unused, ..)| inventory.is_written(key) && is_unused(inventory));
    let problem = |(key, code, _, message, help): &UnusedKey| {
        inventory.problem(code, key, *message).warning().help(help())
    };
    unused.map(problem).collect()
}
