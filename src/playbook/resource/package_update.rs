//! Detects that a server needs a restart because its packages were updated after it started.

use super::pending_action::RestartReason;
use crate::facts::{Fact, Facts, PackageFact};

/// Returns the first of `packages` that was unpacked after the server started.
///
/// Times are compared in whole seconds, because a maintainer script may restart the server within
/// the second in which the package is unpacked.
pub(crate) fn update_restart_reason<'a>(
    packages: &'a [String],
    started: Option<u64>,
    host: &'a Facts,
) -> Option<RestartReason<'a>> {
    let started = started?.max(host.identity.booted_at);
    let is_newer = |name: &&String| {
        host.packages.get(*name).and_then(Fact::present).is_some_and(|p| is_unpacked_after(p, started, host))
    };
    let name = packages.iter().find(is_newer)?;
    let version = &host.packages.get(name)?.present()?.version;
    Some(RestartReason::PackageUpdate { package: name, version })
}

/// Returns whether the package was unpacked after `started`. A timestamp in the future comes from a
/// wrong clock and is ignored.
fn is_unpacked_after(package: &PackageFact, started: u64, host: &Facts) -> bool {
    let is_past = |time: &u64| host.identity.time == 0 || *time <= host.identity.time;
    package.is_installed() && package.unpacked_at.filter(is_past).is_some_and(|unpacked| unpacked > started)
}
