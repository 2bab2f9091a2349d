//! Checks whether the hosts' operating systems provide what the inventory requires, and returns
//! errors and warnings. It performs no I/O.

pub(crate) mod memory;

use std::collections::{BTreeMap, BTreeSet};

use crate::base::problem::Problem;
use crate::component::pgbackrest::systems::BackupVersions;
use crate::facts::release::{OsRelease, PatroniFeature, missing_features, patroni_version};
use crate::facts::{Fact, Facts, HostIdentity};
use crate::inventory::product::postgres::objects::{PostgresDatabase, PostgresInstance};
use crate::inventory::product::postgres::{Packages, SynchronousMode};
use crate::inventory::{Host, Inventory};
use crate::plan::ObservedState;
use crate::project::cluster::Cluster;

/// The inventory together with the facts of the reachable hosts.
#[derive(Debug, Clone, Copy)]
pub struct SystemCompatibility<'a> {
    pub inventory: &'a Inventory,
    pub hosts: &'a [Host],
    pub facts: &'a BTreeMap<String, Facts>,
}

impl<'a> SystemCompatibility<'a> {
    pub(crate) fn new(cluster: &'a Cluster, observed: &'a ObservedState) -> Self {
        Self { inventory: &cluster.inventory, hosts: &cluster.hosts, facts: &observed.facts }
    }

    /// Returns the problems that would make a run fail halfway, so that they are reported before
    /// any change.
    pub fn errors(&self) -> Vec<Problem> {
        let packages = if self.packages() == Packages::Pgdg {
            self.missing_codenames()
        } else {
            self.missing_packages()
        };
        let versions = self.backup_versions();
        let backup = versions.unsupported_sftp().into_iter().chain(versions.unsupported_object_lock());
        let nodes = memory::tuned_nodes(self.inventory, self.hosts, self.facts);
        let oversized =
            nodes.iter().filter_map(|(host, node)| memory::oversized_setting(self.inventory, host, node));
        packages.into_iter().chain(self.unsupported_quorum_mode()).chain(backup).chain(oversized).collect()
    }

    fn backup_versions(&self) -> BackupVersions<'a> {
        BackupVersions::new(self.inventory, self.hosts, self.facts)
    }

    /// Rejects quorum mode with Patroni before 4.0, which treats `synchronous_mode: quorum` as off.
    fn unsupported_quorum_mode(&self) -> Option<Problem> {
        let is_old =
            |facts: &Facts| patroni_version(facts, self.packages()).is_some_and(|version| version < (4, 0));
        let old = self.hosts_with_role("patroni").filter(|(_, facts)| is_old(facts));
        let hosts: Vec<&str> = old.map(|(host, _)| host.name.as_str()).collect();
        (self.inventory.postgres.synchronous_mode == SynchronousMode::Quorum && !hosts.is_empty()).then(
            || {
                let message = format!(
                    "quorum mode requires Patroni 4.0, and the version on {} is older",
                    hosts.join(", ")
                );
                let help = "set synchronous_mode = \"priority\" without `fast_failover`, or first upgrade Patroni with packages = \"pgdg\"";
                self.problem("postgres.synchronous_mode", message).help(help)
            },
        )
    }

    fn packages(&self) -> Packages {
        self.inventory.postgres.packages
    }

    fn hosts_with_role(&self, role: &str) -> impl Iterator<Item = (&'a Host, &'a Facts)> {
        let facts = self.facts;
        let matching = self.hosts.iter().filter(move |host| host.has(role));
        matching.filter_map(move |host| Some((host, facts.get(&host.name)?)))
    }

    fn problem(&self, path: &str, message: String) -> Problem {
        self.inventory.problem("HAC-E056", path, message)
    }

    /// Reports the PostgreSQL versions and extensions that the distributions do not package.
    fn missing_packages(&self) -> Vec<Problem> {
        let wanted = *self.inventory.postgres.version;
        let is_installed = |facts: &Facts| is_package_installed(facts, &format!("postgresql-{wanted}"));
        let mut other_version: BTreeMap<(String, u32), Vec<&str>> = BTreeMap::new();
        let mut without_extension: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for (host, facts) in self.hosts_with_role("postgres") {
            let Some(release) = OsRelease::of(&facts.identity) else { continue };
            let system = facts.identity.os_display_name();
            if release.postgres != wanted && !is_installed(facts) {
                other_version.entry((system.clone(), release.postgres)).or_default().push(&host.name);
            }
            if release.unavailable_roles.contains(&"timescaledb") && must_install_timescaledb(host, facts) {
                without_extension.entry(system).or_default().push(&host.name);
            }
        }
        let version = |((system, packaged), hosts): ((String, u32), Vec<&str>)| {
            let message = format!(
                "`postgres.version` is {wanted}, but {system} ({}) provides PostgreSQL {packaged}",
                hosts.join(", ")
            );
            let help = format!(
                "set version = {packaged}, or packages = \"pgdg\" to use the PostgreSQL project's repository"
            );
            let is_in_use = self.facts.values().any(is_installed);
            let help = if is_in_use && packaged > wanted {
                "install the release that the other nodes have, and then follow \"Upgrade Debian\" in the manual's guides/updates.md".to_owned()
            } else {
                help
            };
            self.problem("postgres.version", message).help(help)
        };
        let extension = |(system, hosts): (String, Vec<&str>)| {
            let message =
                format!("TimescaleDB is enabled on {}, but {system} has no package for it", hosts.join(", "));
            let help = "remove [timescaledb] and the timescaledb extension, or set packages = \"pgdg\" in [postgres]";
            self.problem("timescaledb", message).help(help)
        };
        other_version.into_iter().map(version).chain(without_extension.into_iter().map(extension)).collect()
    }

    /// Reports the hosts without a release codename, which is needed to select the PGDG repository.
    fn missing_codenames(&self) -> Vec<Problem> {
        let check = |(host, facts): (&Host, &Facts)| {
            let lacks_codename = facts.identity.codename.is_empty();
            lacks_codename.then(|| {
                let message = format!(
                    "`postgres.packages` is \"pgdg\", but {} does not report which release of {} it runs",
                    host.name, facts.identity.os
                );
                let help = "PGDG packages exist for Debian and Ubuntu, and are selected by VERSION_CODENAME in /etc/os-release";
                self.problem("postgres.packages", message).help(help)
            })
        };
        self.hosts_with_role("postgres").filter_map(check).collect()
    }

    /// Returns the warnings to show with the plan.
    pub fn warnings(&self) -> Vec<String> {
        let nodes = memory::tuned_nodes(self.inventory, self.hosts, self.facts);
        self.missing_patroni_features()
            .into_iter()
            .chain(self.collation_warning())
            .chain(self.backup_versions().mismatch_warning())
            .chain(self.unknown_systems_warning())
            .chain(nodes.iter().filter_map(|(host, node)| memory::shortage_warning(host, node)))
            .collect()
    }

    /// Describes the features that the inventory would use but that the Patroni on some hosts
    /// lacks.
    fn missing_patroni_features(&self) -> Vec<String> {
        let mut missing: BTreeMap<&str, (&PatroniFeature, BTreeSet<String>, Vec<&str>)> = BTreeMap::new();
        for (host, facts) in self.hosts_with_role("patroni") {
            let version = patroni_version(facts, self.packages());
            let version_text = version.map_or_default(|(major, minor)| format!("{major}.{minor}"));
            for feature in missing_features(version).filter(|feature| (feature.is_relevant)(self.hosts)) {
                let (_, versions, hosts) =
                    missing.entry(feature.name).or_insert_with(|| (feature, BTreeSet::new(), Vec::new()));
                versions.insert(version_text.clone());
                hosts.push(&host.name);
            }
        }
        let describe = |(feature, versions, hosts): (&PatroniFeature, BTreeSet<String>, Vec<&str>)| {
            let versions = versions.into_iter().collect::<Vec<_>>().join(", ");
            let (major, minor) = feature.since;
            format!(
                "Patroni {versions} ({}) does not support {}, which was added in {major}.{minor}: {}",
                hosts.join(", "),
                feature.name,
                feature.consequence
            )
        };
        missing.into_values().map(describe).collect()
    }

    /// Warns about mixed operating systems if a database sorts with the C library or ICU, because an
    /// index written on one system may then be invalid on another.
    fn collation_warning(&self) -> Option<String> {
        let version = *self.inventory.postgres.version;
        let systems: BTreeSet<String> =
            self.hosts_with_role("postgres").map(|(_, facts)| facts.identity.os_display_name()).collect();
        let databases = self.databases_with_system_collation();
        let (subject, alternative) = if version < 17 {
            (format!("PostgreSQL {version}"), ", or PostgreSQL 17 or later")
        } else if databases.is_empty() {
            return None;
        } else {
            (format!("the locale of {}", databases.join(", ")), "")
        };
        (systems.len() > 1).then(|| {
            format!(
                "the nodes run different operating systems ({}), and {subject} uses the system's collation: \
                 indexes may be corrupt after a failover; use one operating system{alternative}",
                systems.into_iter().collect::<Vec<_>>().join(", "),
            )
        })
    }

    /// Returns the declared databases that sort with the C library or ICU. An imported or adopted database can
    /// have a locale that is not declared, so the primary's facts take precedence.
    fn databases_with_system_collation(&self) -> Vec<&'a str> {
        let postgres = &self.inventory.postgres;
        let is_linguistic = |locale: &str| !matches!(locale, "C" | "POSIX");
        let uses_system = |database: &&PostgresDatabase| {
            let actual = self.hosts_with_role("patroni").find_map(|(_, facts)| {
                facts
                    .services
                    .postgres
                    .get(&postgres.port.to_string())?
                    .databases
                    .get(&*database.name)?
                    .present()
            });
            match actual {
                Some(actual) if actual.builtin_locale.is_some() => false,
                Some(actual) => {
                    actual.icu_locale.is_some() || actual.lc_collate.as_deref().is_some_and(is_linguistic)
                }
                None => {
                    database.icu_locale.is_some() || database.locale.as_deref().is_some_and(is_linguistic)
                }
            }
        };
        let declared =
            postgres.database.iter().filter(|database| database.instance == PostgresInstance::Cluster);
        declared.filter(uses_system).map(|database| &*database.name).collect()
    }

    fn unknown_systems_warning(&self) -> Option<String> {
        let is_known =
            |identity: &HostIdentity| self.packages() == Packages::Pgdg || OsRelease::of(identity).is_some();
        let unknown = self.hosts_with_role("postgres").filter(|(_, facts)| !is_known(&facts.identity));
        let unknown: Vec<String> = unknown
            .map(|(host, facts)| format!("{} ({})", host.name, facts.identity.os_display_name()))
            .collect();
        (!unknown.is_empty()).then(|| {
            format!(
                "the package versions of these operating systems are unknown until installation: {}",
                unknown.join(", ")
            )
        })
    }
}

/// Returns whether the host needs TimescaleDB, for the separate instance or as an extension of the
/// cluster, and no other source has provided the package. The probe lists only the packages in use.
fn must_install_timescaledb(host: &Host, facts: &Facts) -> bool {
    let probed: Vec<&String> = facts.packages.keys().filter(|name| name.ends_with("-timescaledb")).collect();
    if probed.is_empty() {
        return host.has("timescaledb");
    }
    probed.iter().any(|name| !is_package_installed(facts, name))
}

fn is_package_installed(facts: &Facts, package: &str) -> bool {
    matches!(facts.packages.get(package), Some(Fact::Present(found)) if found.is_installed())
}
