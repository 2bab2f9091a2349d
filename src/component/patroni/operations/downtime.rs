//! Determines whether a healthy Patroni cluster can accept writes while one host is down.

use crate::component::patroni::synchronous::SynchronousSettings;
use crate::facts::View;
use crate::inventory::Host;
use crate::playbook::group::GroupId;

/// Returns whether the inventory has another member that may become the primary instead of `host`.
pub(crate) fn has_successor(hosts: &[Host], host: &Host) -> bool {
    hosts.iter().any(|other| other.name != host.name && other.has("patroni") && other.failover_priority > 0)
}

/// Returns the reason why writes stop while `host` is down, even after a switchover.
pub(crate) fn downtime_reason(hosts: &[Host], host: &Host, view: &View) -> Option<&'static str> {
    if GroupId::PATRONI.leader_host(view).as_ref() == Some(&host.name) && !has_successor(hosts, host) {
        return Some("no other node can become the PostgreSQL primary");
    }
    let is_strict = SynchronousSettings::from_view(&view.services.patroni).is_some_and(|mode| mode.is_strict);
    let is_eligible = |member: &Host| member.has("patroni") && !member.nosync;
    let remaining = hosts.iter().filter(|other| other.name != host.name && is_eligible(other)).count();
    (is_strict && is_eligible(host) && remaining < 2).then_some("strict synchronous mode blocks commits")
}
