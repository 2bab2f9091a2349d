//! Checks whether the hosts' versions of pgBackRest can work with the repository and with each other.

use std::collections::BTreeMap;

use super::object_lock;
use crate::base::printed_command::HACLUSTER;
use crate::base::problem::Problem;
use crate::facts::{Fact, Facts};
use crate::inventory::product::postgres::Packages;
use crate::inventory::{Host, Inventory};

/// The version of pgBackRest in each operating system's own archive.
const PACKAGED_VERSIONS: [(&str, &str); 3] =
    [("debian12", "2.45"), ("debian13", "2.55.1"), ("ubuntu2404", "2.50")];

/// The first version that supports all SFTP options in `pgbackrest.conf`.
const SFTP_SINCE: [u32; 2] = [2, 48];

/// The first version with `repo-target-time`, which reads the earlier versions in a bucket.
const TARGET_TIME_SINCE: [u32; 2] = [2, 54];

/// The repository type, and the version of pgBackRest that each reachable host runs or will install.
#[derive(Debug)]
pub(crate) struct BackupVersions<'a> {
    inventory: &'a Inventory,
    repository: String,
    hosts_by_version: BTreeMap<&'a str, Vec<&'a str>>,
    /// The hosts that will install the newest version of PGDG.
    newcomers: Vec<&'a str>,
}

impl<'a> BackupVersions<'a> {
    pub(crate) fn new(
        inventory: &'a Inventory,
        hosts: &'a [Host],
        facts: &'a BTreeMap<String, Facts>,
    ) -> Self {
        let settings = &inventory.context()["backup"];
        let repository = settings["repository"].as_str().unwrap_or_default().to_owned();
        let is_server = |host: &Host| repository == "tls" && settings["host"] == host.name.as_str();
        let mut hosts_by_version: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        let mut newcomers = Vec::new();
        for host in hosts.iter().filter(|host| host.has("backup") && (host.has("patroni") || is_server(host)))
        {
            let version = facts.get(&host.name).and_then(|facts| version(facts, inventory.postgres.packages));
            if let Some(version) = version {
                hosts_by_version.entry(version).or_default().push(&host.name);
            } else if inventory.postgres.packages == Packages::Pgdg && facts.contains_key(&host.name) {
                newcomers.push(&*host.name);
            }
        }
        Self { inventory, repository, hosts_by_version, newcomers }
    }

    /// Rejects an SFTP repository if a distribution's pgBackRest does not support it.
    ///
    /// The check is skipped with PGDG packages, because `apply` then adds a package repository with a newer
    /// pgBackRest.
    pub(crate) fn unsupported_sftp(&self) -> Option<Problem> {
        if self.repository != "sftp" || self.inventory.postgres.packages == Packages::Pgdg {
            return None;
        }
        let old = self.older_than(SFTP_SINCE);
        (!old.is_empty()).then(|| {
            let message = format!("an SFTP repository requires pgBackRest 2.48, but the version is {old}");
            let help = "set repository = \"tls\" or \"s3\", or packages = \"pgdg\" in [postgres]";
            self.inventory.problem("HAC-E056", "backup.repository", message).help(help)
        })
    }

    /// Rejects an object lock if a node's pgBackRest could not restore the locked versions.
    pub(crate) fn unsupported_object_lock(&self) -> Option<Problem> {
        let old = self.older_than(TARGET_TIME_SINCE);
        (object_lock::locked_days(self.inventory).is_some() && !old.is_empty()).then(|| {
            let message = format!("restoring locked backups requires pgBackRest 2.54, but the version is {old}");
            let help = "write packages = \"pgdg\" in [postgres]; if `pgbackrest` is installed, apply without this key and upgrade that package first";
            self.inventory.problem("HAC-E056", object_lock::KEY, message).help(help)
        })
    }

    /// Warns if the hosts that share a TLS backup repository run different pgBackRest versions, which
    /// cannot communicate with each other.
    ///
    /// A version mismatch is not an error, because a cluster must remain manageable while its hosts are
    /// being upgraded.
    pub(crate) fn mismatch_warning(&self) -> Option<String> {
        if self.repository == "tls" && self.hosts_by_version.len() == 1 && !self.newcomers.is_empty() {
            return Some(format!(
                "{} will get the newest pgBackRest, which must equal {}; run `{HACLUSTER} patch` on those nodes first",
                self.newcomers.join(", "),
                self.describe(|_| true)
            ));
        }
        (self.repository == "tls" && self.hosts_by_version.len() > 1).then(|| {
            format!(
                "backups and WAL archiving fail between different versions of pgBackRest: {}; install one \
                 version on all of these nodes, with packages = \"pgdg\" if their operating systems differ",
                self.describe(|_| true)
            )
        })
    }

    fn older_than(&self, first: [u32; 2]) -> String {
        self.describe(|version| version.split('.').map_while(|n| n.parse::<u32>().ok()).lt(first))
    }

    /// Lists the selected versions with their hosts, as in `2.45 on node1, node2 and 2.55.1 on nas`.
    fn describe(&self, is_selected: impl Fn(&str) -> bool) -> String {
        let selected = self.hosts_by_version.iter().filter(|(version, _)| is_selected(version));
        let parts: Vec<String> =
            selected.map(|(version, hosts)| format!("{version} on {}", hosts.join(", "))).collect();
        parts.join(" and ")
    }
}

/// Returns the installed upstream version, or else the version that the distribution will install.
fn version(facts: &Facts, packages: Packages) -> Option<&str> {
    match facts.packages.get("pgbackrest")? {
        Fact::Present(package) if package.is_installed() => package.version.split(['-', '+', '~']).next(),
        Fact::Unreadable(_) => None,
        _ if packages == Packages::Pgdg => None,
        _ => {
            let system = facts.identity.os_id();
            PACKAGED_VERSIONS.iter().find(|(name, _)| *name == system).map(|(_, version)| *version)
        }
    }
}
