//! The `package` resource: a Debian package that is installed or absent.
//!
//! The executor installs all packages of a host in one transaction, using
//! [`Package::install_script`].

use std::collections::BTreeSet;
use std::fmt::Write as _;

use serde::{Deserialize, Serialize};

use super::change::{Change, Fields, Have, fields};
use super::retire::{PACKAGES, some};
use super::{Manage, Removal, Retire, Script, Turn};
use crate::facts::{Fact, Facts, Needs, View};
use crate::release::Systems;
use crate::shell::words;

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
    pub on: Systems,
}

impl Package {
    /// Returns a script that installs all `packages` in one transaction. Maintainer scripts are
    /// kept from stopping or restarting the `protected_units`.
    pub fn install(packages: &[&Self], held: &[String]) -> Script {
        let mut text = String::from("export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=l\n");
        if !held.is_empty() {
            let _ = writeln!(text, "hac_hold {}", words(held.iter().map(String::as_str)));
        }
        let names: Vec<String> = packages.iter().map(|package| package.exact()).collect();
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
    fn exact(&self) -> String {
        self.version.as_ref().map_or_else(|| self.name.clone(), |version| format!("{}={version}", self.name))
    }

    /// The name of the field that holds the installed version.
    pub const VERSION: &str = "version";
}

impl Manage for Package {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        Vec::new()
    }

    fn needs(&self, needs: &mut Needs) {
        needs.packages.insert(self.name.clone());
    }

    fn want(&self) -> Option<Fields> {
        let mut want = fields([("installed", "yes")]);
        want.extend(self.version.iter().map(|version| (Self::VERSION.to_owned(), version.clone())));
        (!self.absent).then_some(want)
    }

    fn have(&self, host: &Facts, _cluster: &View) -> Have {
        match host.packages.get(&self.name) {
            None => Have::Unreadable(format!("{} was not probed", self.name)),
            Some(Fact::Unreadable(why)) => Have::Unreadable(why.clone()),
            Some(Fact::Present(package)) if package.installed() => {
                Have::Fields(fields([("installed", "yes"), (Self::VERSION, &package.version)]))
            }
            // Either only configuration files remain (`rc`, `pc`, `hc`), or the package is not
            // installed.
            Some(Fact::Present(package)) if package.status.ends_with(['c', 'n']) => Have::Absent,
            Some(Fact::Absent) => Have::Absent,
            Some(Fact::Present(package)) => {
                Have::Fields(fields([("installed", &format!("half ({})", package.status))]))
            }
        }
    }

    fn concerns(&self, host: &Facts) -> bool {
        self.on.hold(&host.identity.system())
    }

    fn apply(&self, change: &Change) -> Script {
        if matches!(change, Change::Remove) {
            let name = words([&*self.name]);
            let remove = format!("hac_apt -y -o Dpkg::Use-Pty=0 remove {name}");
            return Script::new(format!("export DEBIAN_FRONTEND=noninteractive\n{remove}"));
        }
        Self::install(&[self], &[])
    }
}

impl Retire for Package {
    fn removal(&self) -> Removal {
        Removal::In(Turn::Packages)
    }

    fn within(&self) -> Option<(&str, &str)> {
        Some((PACKAGES, &self.name))
    }

    fn takes_along(&self) -> Option<&str> {
        Some(PACKAGES)
    }

    fn ask(&self, needs: &mut Needs) {
        needs.removals.insert(self.name.clone());
    }

    /// Blocks the removal if apt would also remove packages that are not due for removal.
    fn kept_by(&self, with: &BTreeSet<String>, host: &Facts) -> Result<Option<String>, String> {
        let takes = match host.removals.get(&self.name) {
            Some(Fact::Present(takes)) => takes,
            Some(Fact::Unreadable(why)) => return Err(why.clone()),
            Some(Fact::Absent) => return Err(format!("apt could not simulate removing {}", self.name)),
            None => return Err(format!("the removal of {} was not simulated", self.name)),
        };
        let more = takes.iter().filter(|name| **name != self.name && !with.contains(*name));
        let more: Vec<&str> = more.map(String::as_str).collect();
        Ok((!more.is_empty()).then(|| format!("its removal would also remove {}", some(&more))))
    }

    /// Returns a script that first checks with apt again that no packages other than `also_removed`
    /// would be removed too.
    fn remove(&self, with: &BTreeSet<String>) -> Option<Script> {
        let names = words(std::iter::once(self.name.as_str()).chain(with.iter().map(String::as_str)));
        Some(Script::new(format!("hac_remove {names}")))
    }
}
