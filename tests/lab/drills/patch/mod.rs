//! Drills for `hacluster patch`. The same clusters also test `logs`, `psql` and `history`.
//!
//! `replicated` patches three database nodes under load, `single_node` covers the refusals and failures,
//! and `kubernetes_drain` evicts real pods.

pub(super) mod fixture;
mod inspection;
mod kubernetes_drain;
mod replicated;
mod single_node;

use crate::fixture::StartState;
use crate::runner::Drill;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "patch",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "every node is updated and rebooted once: pause <= 5 s, none lost; resumes; refused with a node down",
        run: replicated::run,
    },
    Drill {
        name: "patch-single",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "downtime needs consent; no reboot after a failed or killed installation; pins hold",
        run: single_node::run,
    },
    Drill {
        name: "patch-k3s",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Kubernetes,
        modifies_hosts: false,
        expected: "a disruption budget prevents the reboot; pods are evicted; only hacluster's cordon is undone",
        run: kubernetes_drain::run,
    },
];
