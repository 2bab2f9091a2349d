//! Checks whether the hosts' operating systems provide what the inventory requires, and returns
//! errors and warnings. It performs no I/O.

use std::collections::{BTreeMap, BTreeSet};

use crate::facts::{Fact, Facts, Identity};
use crate::inventory::{Host, Inventory, Packages, SynchronousMode};
use crate::problem::Problem;
use crate::release::{Feature, Release, lacking, patroni};

/// The inventory together with the facts of the reachable hosts.
#[derive(Debug, Clone, Copy)]
pub struct Systems<'a> {
    pub inventory: &'a Inventory,
    pub hosts: &'a [Host],
    pub facts: &'a BTreeMap<String, Facts>,
}

impl<'a> Systems<'a> {
    /// Returns the problems that would make a run fail halfway, so that they are reported before
    /// any change.
    pub fn refused(&self) -> Vec<Problem> {
        let packages = if self.packages() == Packages::Pgdg { self.nameless() } else { self.unpackaged() };
        packages.into_iter().chain(self.unsupported_quorum_mode()).collect()
    }

    /// Rejects quorum mode with Patroni before 4.0, which treats `synchronous_mode: quorum` as off.
    fn unsupported_quorum_mode(&self) -> Option<Problem> {
        let is_old = |facts: &Facts| patroni(facts, self.packages()).is_some_and(|version| version < (4, 0));
        let old = self.with("patroni").filter(|(_, facts)| is_old(facts));
        let hosts: Vec<&str> = old.map(|(host, _)| host.name.as_str()).collect();
        (self.inventory.postgres.synchronous_mode == SynchronousMode::Quorum && !hosts.is_empty()).then(
            || {
                let message = format!(
                    "quorum mode requires Patroni 4.0, and the version on {} is older",
                    hosts.join(", ")
                );
                let help = "remove this line, or first upgrade Patroni with packages = \"pgdg\"";
                self.problem("postgres.synchronous_mode", message).help(help)
            },
        )
    }

    fn packages(&self) -> Packages {
        self.inventory.postgres.packages
    }

    fn with(&self, role: &str) -> impl Iterator<Item = (&'a Host, &'a Facts)> {
        let facts = self.facts;
        let with = self.hosts.iter().filter(move |host| host.has(role));
        with.filter_map(move |host| Some((host, facts.get(&host.name)?)))
    }

    fn problem(&self, path: &str, message: String) -> Problem {
        let span = self.inventory.place_of(path).map_or(0..0, |place| place.span);
        Problem::error(self.inventory.source(), "HAC-E056", span, message)
    }

    /// Reports the PostgreSQL versions and extensions that the distributions do not package.
    fn unpackaged(&self) -> Vec<Problem> {
        let wanted = *self.inventory.postgres.version;
        let there = |facts: &Facts| installed(facts, &format!("postgresql-{wanted}"));
        let mut other: BTreeMap<(String, u32), Vec<&str>> = BTreeMap::new();
        let mut without: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for (host, facts) in self.with("postgres") {
            let Some(release) = Release::of(&facts.identity) else { continue };
            let system = facts.identity.system_name();
            if release.postgres != wanted && !there(facts) {
                other.entry((system.clone(), release.postgres)).or_default().push(&host.name);
            }
            if release.lacks.iter().any(|role| host.has(role)) {
                without.entry(system).or_default().push(&host.name);
            }
        }
        let version = |((system, has), hosts): ((String, u32), Vec<&str>)| {
            let message = format!(
                "`postgres.version` is {wanted}, but {system} ({}) provides PostgreSQL {has}",
                hosts.join(", ")
            );
            let help = format!(
                "set version = {has}, or packages = \"pgdg\" to use the PostgreSQL project's repository"
            );
            self.problem("postgres.version", message).help(help)
        };
        let extension = |(system, hosts): (String, Vec<&str>)| {
            let message =
                format!("TimescaleDB is enabled on {}, but {system} has no package for it", hosts.join(", "));
            let help = "remove [timescaledb], or set packages = \"pgdg\" in [postgres]";
            self.problem("timescaledb", message).help(help)
        };
        other.into_iter().map(version).chain(without.into_iter().map(extension)).collect()
    }

    /// Reports the hosts without a release codename, which is needed to select the PGDG repository.
    fn nameless(&self) -> Vec<Problem> {
        let lost = |(host, facts): (&Host, &Facts)| {
            let nameless = facts.identity.codename.is_empty();
            nameless.then(|| {
                let message = format!(
                    "`postgres.packages` is \"pgdg\", but {} does not report which release of {} it runs",
                    host.name, facts.identity.os
                );
                let help = "PGDG packages exist for Debian and Ubuntu, and are selected by VERSION_CODENAME in /etc/os-release";
                self.problem("postgres.packages", message).help(help)
            })
        };
        self.with("postgres").filter_map(lost).collect()
    }

    /// Returns the warnings to show with the plan.
    pub fn remarks(&self) -> Vec<String> {
        self.lacks().into_iter().chain(self.collation()).chain(self.unknown()).collect()
    }

    /// Describes the features that the inventory would use but that the Patroni on some hosts
    /// lacks.
    fn lacks(&self) -> Vec<String> {
        let mut without: BTreeMap<&str, (&Feature, BTreeSet<String>, Vec<&str>)> = BTreeMap::new();
        for (host, facts) in self.with("patroni") {
            let version = patroni(facts, self.packages());
            let said = version.map(|(major, minor)| format!("{major}.{minor}")).unwrap_or_default();
            for feature in lacking(version).filter(|feature| (feature.matters)(self.hosts)) {
                let (_, versions, hosts) =
                    without.entry(feature.name).or_insert_with(|| (feature, BTreeSet::new(), Vec::new()));
                versions.insert(said.clone());
                hosts.push(&host.name);
            }
        }
        let say = |(feature, versions, hosts): (&Feature, BTreeSet<String>, Vec<&str>)| {
            let versions = versions.into_iter().collect::<Vec<_>>().join(", ");
            let (major, minor) = feature.since;
            format!(
                "Patroni {versions} ({}) does not support {}, which was added in {major}.{minor}: {}",
                hosts.join(", "),
                feature.name,
                feature.without
            )
        };
        without.into_values().map(say).collect()
    }

    /// Warns about mixed operating systems before PostgreSQL 17. Collation then comes from the C
    /// library, so an index written on one system may be invalid on another.
    fn collation(&self) -> Option<String> {
        let postgres = &self.inventory.postgres;
        let systems: BTreeSet<String> =
            self.with("postgres").map(|(_, facts)| facts.identity.system_name()).collect();
        let differ = systems.len() > 1 && *postgres.version < 17;
        differ.then(|| {
            format!(
                "the nodes run different operating systems ({}), and PostgreSQL {} uses the system's collation: \
                 indexes may be corrupt after a failover; use one operating system, or PostgreSQL 17 or later",
                systems.into_iter().collect::<Vec<_>>().join(", "),
                postgres.version
            )
        })
    }

    fn unknown(&self) -> Option<String> {
        let known =
            |identity: &Identity| self.packages() == Packages::Pgdg || Release::of(identity).is_some();
        let strange = self.with("postgres").filter(|(_, facts)| !known(&facts.identity));
        let strange: Vec<String> = strange
            .map(|(host, facts)| format!("{} ({})", host.name, facts.identity.system_name()))
            .collect();
        (!strange.is_empty()).then(|| {
            format!(
                "the package versions of these operating systems are unknown until installation: {}",
                strange.join(", ")
            )
        })
    }
}

fn installed(facts: &Facts, package: &str) -> bool {
    matches!(facts.packages.get(package), Some(Fact::Present(found)) if found.installed())
}
