//! The package versions that each supported operating system release provides, and the features
//! that older versions lack.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::facts::{Fact, Facts, HostIdentity};
use crate::inventory::Host;
use crate::inventory::product::postgres::Packages;

/// A major and a minor version. The patch level never affects a decision.
pub type Version = (u32, u32);

/// The contents of an operating system release's own package archive.
#[derive(Debug, PartialEq, Eq)]
pub struct OsRelease {
    /// The name of the release, as [`HostIdentity::os_id`] returns it and playbooks use it.
    pub system: &'static str,
    /// The only major version of PostgreSQL in the archive.
    pub postgres: u32,
    pub patroni: Version,
    /// The roles whose packages are known to be missing from the archive.
    pub unavailable_roles: &'static [&'static str],
}

/// The known releases, from the package lists of Debian (as of 2026-11-21) and Ubuntu 24.04.
pub const RELEASES: &[OsRelease] = &[
    OsRelease { system: "debian12", postgres: 15, patroni: (3, 0), unavailable_roles: &["timescaledb"] },
    OsRelease { system: "debian13", postgres: 17, patroni: (4, 0), unavailable_roles: &[] },
    OsRelease { system: "ubuntu2404", postgres: 16, patroni: (3, 2), unavailable_roles: &["timescaledb"] },
];

/// The Patroni version in the PostgreSQL project's repository (PGDG) as of 2026-08-17, which is the
/// same for every release.
const PGDG_PATRONI: Version = (4, 1);

/// A feature that older versions of Patroni lack.
#[derive(Debug)]
pub struct PatroniFeature {
    /// Patroni's name for the feature. Templates test for it with
    /// `host.facts.services.patroni.NAME`.
    pub name: &'static str,
    pub since: Version,
    /// A description of what happens if Patroni lacks the feature.
    pub consequence: &'static str,
    /// Returns whether the feature makes a difference for the given hosts.
    pub is_relevant: fn(&[Host]) -> bool,
}

/// The version-dependent features, from Patroni's release notes.
pub const FEATURES: &[PatroniFeature] = &[
    PatroniFeature {
        name: "failover_priority",
        since: (3, 2),
        consequence: "any of the most up-to-date replicas can be promoted, including the NAS",
        is_relevant: priorities_differ,
    },
    PatroniFeature {
        name: "member_slots_ttl",
        since: (4, 0),
        consequence: "a replica that is offline during a failover may have to be reinitialized, unless [backup] archives the WAL",
        is_relevant: |hosts| hosts.len() > 1,
    },
];

/// Returns whether the hosts that may become leader have different failover priorities. Priority 0
/// is ignored because every Patroni version can exclude a member from failover.
fn priorities_differ(hosts: &[Host]) -> bool {
    let mut priorities = hosts.iter().map(|host| host.failover_priority).filter(|priority| *priority > 0);
    let first = priorities.next();
    priorities.any(|priority| Some(priority) != first)
}

/// A set of operating systems, given either as a list or as all except a list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SystemSet {
    Only(BTreeSet<String>),
    Except(BTreeSet<String>),
}

impl Default for SystemSet {
    fn default() -> Self {
        Self::Except(BTreeSet::new())
    }
}

impl SystemSet {
    pub fn contains(&self, system: &str) -> bool {
        match self {
            Self::Only(list) => list.contains(system),
            Self::Except(list) => !list.contains(system),
        }
    }

    /// Returns the systems that are in either set.
    #[must_use]
    pub fn union(&self, other: &Self) -> Self {
        match (self, other) {
            (Self::Only(a), Self::Only(b)) => Self::Only(a | b),
            (Self::Except(a), Self::Except(b)) => Self::Except(a & b),
            (Self::Only(only), Self::Except(except)) | (Self::Except(except), Self::Only(only)) => {
                Self::Except(except - only)
            }
        }
    }
}

impl OsRelease {
    /// Returns the release that a host runs, or `None` if the release is not in [`RELEASES`].
    pub fn of(identity: &HostIdentity) -> Option<&'static Self> {
        let system = identity.os_id();
        RELEASES.iter().find(|release| release.system == system)
    }
}

/// Returns the Patroni version that runs or will run on a host: the installed version, or else the
/// version in its package source. Returns `None` if neither is known.
pub fn patroni_version(facts: &Facts, packages: Packages) -> Option<Version> {
    let installed = facts.packages.get("patroni").and_then(Fact::present);
    let installed = installed.filter(|package| package.is_installed());
    match (installed, packages) {
        (Some(package), _) => parse_version(&package.version),
        (None, Packages::Pgdg) => Some(PGDG_PATRONI),
        (None, Packages::Debian) => OsRelease::of(&facts.identity).map(|release| release.patroni),
    }
}

/// Returns the features that this Patroni version lacks. An unknown version is assumed to have all
/// features.
pub fn missing_features(patroni: Option<Version>) -> impl Iterator<Item = &'static PatroniFeature> {
    FEATURES.iter().filter(move |feature| patroni.is_some_and(|version| version < feature.since))
}

/// Returns the feature flags of a host's programs for use in templates, by program and feature
/// name. `setting` looks up an inventory value by table and key.
pub fn program_features(
    facts: &Facts,
    setting: impl Fn(&str, &str) -> Option<String>,
) -> BTreeMap<&'static str, BTreeMap<&'static str, bool>> {
    let pgdg = setting("postgres", "packages").as_deref() == Some(Packages::Pgdg.as_str());
    let packages = if pgdg { Packages::Pgdg } else { Packages::Debian };
    [("patroni", patroni_features(patroni_version(facts, packages)))].into()
}

/// Returns whether this Patroni version has each feature, by feature name.
fn patroni_features(patroni: Option<Version>) -> BTreeMap<&'static str, bool> {
    let is_missing =
        |feature: &PatroniFeature| missing_features(patroni).any(|other| other.name == feature.name);
    FEATURES.iter().map(|feature| (feature.name, !is_missing(feature))).collect()
}

/// Parses the first two numbers of a Debian package version. For example, `1:3.0.2-1` is 3.0.
fn parse_version(text: &str) -> Option<Version> {
    let upstream = text.split_once(':').map_or(text, |(_, rest)| rest);
    let mut numbers = upstream.split(|c: char| !c.is_ascii_digit()).map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next().and_then(Result::ok).unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::PackageFact;

    fn host(system: (&str, &str), installed: Option<(&str, &str)>) -> Facts {
        let identity =
            HostIdentity { os: system.0.into(), os_version: system.1.into(), ..HostIdentity::default() };
        let row = |(version, status): (&str, &str)| {
            Fact::Present(PackageFact { version: version.into(), status: status.into(), unpacked_at: None })
        };
        let package = installed.map_or(Fact::Absent, row);
        Facts { identity, packages: [("patroni".to_owned(), package)].into(), ..Facts::default() }
    }

    #[test]
    fn installed_version_takes_precedence_over_the_archive() {
        let bookworm = ("debian", "12");
        assert_eq!(patroni_version(&host(bookworm, None), Packages::Debian), Some((3, 0)));
        assert_eq!(patroni_version(&host(bookworm, None), Packages::Pgdg), Some((4, 1)));
        let old = host(bookworm, Some(("3.0.2-1", "ii")));
        assert_eq!(patroni_version(&old, Packages::Pgdg), Some((3, 0)));
        let removed = host(bookworm, Some(("3.0.2-1", "rc")));
        assert_eq!(patroni_version(&removed, Packages::Pgdg), Some((4, 1)));
        assert_eq!(patroni_version(&host(("fedora", "42"), None), Packages::Debian), None);
        let newer = host(("ubuntu", "24.04"), Some(("4.1.5-1.pgdg24.04+1", "ii")));
        assert_eq!(patroni_version(&newer, Packages::Debian), Some((4, 1)));
    }

    #[test]
    fn features_depend_on_the_patroni_version() {
        let names = |version| missing_features(version).map(|f| f.name).collect::<Vec<_>>();
        assert_eq!(names(Some((3, 0))), ["failover_priority", "member_slots_ttl"]);
        assert_eq!(names(Some((3, 2))), ["member_slots_ttl"]);
        assert!(names(Some((4, 0))).is_empty() && names(None).is_empty());
        assert!(
            !patroni_features(Some((3, 0)))["failover_priority"]
                && patroni_features(None)["failover_priority"]
        );
    }

    #[test]
    fn parses_major_and_minor_of_a_debian_version() {
        assert_eq!(parse_version("1:2.2.7-1+b2"), Some((2, 2)));
        assert_eq!(parse_version("4.0.7-3~deb13u1"), Some((4, 0)));
        assert_eq!(parse_version("15"), Some((15, 0)));
        assert_eq!(parse_version("no"), None);
    }
}
