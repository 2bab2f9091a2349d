//! Detects that a server needs a restart because its packages were updated after it started.

use crate::facts::{Fact, Facts, PackageFact};

/// Returns a message naming the first of `packages` that was unpacked after the server started.
///
/// Times are compared in whole seconds, because a maintainer script may restart the server within
/// the second in which the package is unpacked.
pub(crate) fn overdue(packages: &[String], started: Option<u64>, host: &Facts) -> Option<String> {
    let started = started?;
    let newer = |name: &&String| {
        host.packages.get(*name).and_then(Fact::present).is_some_and(|p| late(p, started, host))
    };
    let name = packages.iter().find(newer)?;
    let version = &host.packages.get(name)?.present()?.version;
    Some(format!("{name} was updated to {version} after it started"))
}

/// Returns whether the package was unpacked after `started`. A timestamp in the future comes from a
/// wrong clock and is ignored.
fn late(package: &PackageFact, started: u64, host: &Facts) -> bool {
    let passed = |time: &u64| host.identity.time == 0 || *time <= host.identity.time;
    package.installed() && package.unpacked.filter(passed).is_some_and(|unpacked| unpacked > started)
}
