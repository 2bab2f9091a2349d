//! The `package` resource: a Debian package that is installed or absent.
//!
//! The executor installs all packages of a host in one transaction, using
//! [`Package::install_script`].

use std::collections::BTreeSet;
use std::fmt::Write as _;

use serde::{Deserialize, Serialize};

use super::change::{ActualState, Change, Fields, fields};
use super::removable::{PACKAGES, summarize_names};
use super::{Removable, RemovalPolicy, RemovalStage, ResourceKind, Script};
use crate::base::shell::words;
use crate::facts::release::SystemSet;
use crate::facts::{Fact, Facts, Needs, View};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Package {
    pub name: String,
    #[serde(default)]
    pub absent: bool,
    /// The required version. If it is unset, any installed version is accepted.
    #[serde(default)]
    pub version: Option<String>,
    /// The operating systems to which the package applies. It is ignored on all others.
    #[serde(default)]
    pub on: SystemSet,
}

impl Package {
    /// Returns a script that installs all `packages` in one transaction. Maintainer scripts are
    /// kept from stopping or restarting the `protected_units`.
    pub fn install_script(packages: &[&Self], protected_units: &[String]) -> Script {
        let mut text = String::from("export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=l\n");
        if !protected_units.is_empty() {
            let _ = writeln!(text, "hac_hold {}", words(protected_units.iter().map(String::as_str)));
        }
        let names: Vec<String> = packages.iter().map(|package| package.apt_argument()).collect();
        let names = words(names.iter().map(String::as_str));
        let _ = writeln!(text, "hac_apt_ready\nhac_apt_lists {names}");
        for package in packages {
            if let Some(version) = &package.version {
                let _ = writeln!(text, "hac_offers {}", words([&*package.name, &**version]));
            }
        }
        let _ = write!(text, "hac_install {names}");
        Script::new(text)
    }

    /// Returns the argument for apt: `NAME=VERSION`, or `NAME` if no version is required.
    fn apt_argument(&self) -> String {
        self.version.as_ref().map_or_else(|| self.name.clone(), |version| format!("{}={version}", self.name))
    }

    /// The name of the field that holds the installed version.
    pub const VERSION: &str = "version";
}

impl ResourceKind for Package {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.packages.insert(self.name.clone());
    }

    fn desired_state(&self) -> Option<Fields> {
        let mut want = fields([("installed", "yes")]);
        want.extend(self.version.iter().map(|version| (Self::VERSION.to_owned(), version.clone())));
        (!self.absent).then_some(want)
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        match host.packages.get(&self.name) {
            None => ActualState::Unreadable(format!("{} was not probed", self.name)),
            Some(Fact::Unreadable(why)) => ActualState::Unreadable(why.clone()),
            Some(Fact::Present(package)) if package.is_installed() => {
                ActualState::Fields(fields([("installed", "yes"), (Self::VERSION, &package.version)]))
            }
            // In this case the package counts as absent: it is not installed, or only its
            // configuration files remain (`rc`, `pc`, `hc`).
            Some(Fact::Present(package)) if package.status.ends_with(['c', 'n']) => ActualState::Absent,
            Some(Fact::Absent) => ActualState::Absent,
            Some(Fact::Present(package)) => {
                ActualState::Fields(fields([("installed", &format!("half ({})", package.status))]))
            }
        }
    }

    fn applies_to_host(&self, host: &Facts) -> bool {
        self.on.contains(&host.identity.os_id())
    }

    fn apply_script(&self, change: &Change) -> Script {
        if matches!(change, Change::Remove) {
            let name = words([&*self.name]);
            let remove = format!("hac_apt -y -o Dpkg::Use-Pty=0 remove {name}");
            return Script::new(format!("export DEBIAN_FRONTEND=noninteractive\n{remove}"));
        }
        Self::install_script(&[self], &[])
    }
}

impl Removable for Package {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Packages)
    }

    fn container_and_name(&self) -> Option<(&str, &str)> {
        Some((PACKAGES, &self.name))
    }

    fn cascades_to(&self) -> Option<&str> {
        Some(PACKAGES)
    }

    fn add_removal_needs(&self, needs: &mut Needs) {
        needs.removals.insert(self.name.clone());
    }

    /// Blocks the removal if apt would also remove packages that are not due for removal.
    fn removal_blocker(
        &self,
        also_removed: &BTreeSet<String>,
        host: &Facts,
    ) -> Result<Option<String>, String> {
        let removed = match host.removals.get(&self.name) {
            Some(Fact::Present(removed)) => removed,
            Some(Fact::Unreadable(why)) => return Err(why.clone()),
            Some(Fact::Absent) => return Err(format!("apt could not simulate removing {}", self.name)),
            None => return Err(format!("the removal of {} was not simulated", self.name)),
        };
        let unexpected = removed.iter().filter(|name| **name != self.name && !also_removed.contains(*name));
        let unexpected: Vec<&str> = unexpected.map(String::as_str).collect();
        Ok((!unexpected.is_empty())
            .then(|| format!("its removal would also remove {}", summarize_names(&unexpected))))
    }

    /// Returns the removal script. The script first checks again that apt would remove no other
    /// packages than those in `also_removed`.
    fn custom_removal_script(&self, also_removed: &BTreeSet<String>) -> Option<Script> {
        let names = words(std::iter::once(self.name.as_str()).chain(also_removed.iter().map(String::as_str)));
        Some(Script::new(format!("hac_remove {names}")))
    }
}
