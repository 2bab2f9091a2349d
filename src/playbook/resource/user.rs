//! The `user` resource: a system account without a password, and its group memberships.

use serde::{Deserialize, Serialize};

use super::change::{ActualState, Change, Fields, fields};
use super::{Prerequisite, Removable, RemovalPolicy, RemovalStage, ResourceKind, Script};
use crate::base::shell::{quote, words};
use crate::facts::{Fact, Facts, Needs, View};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct User {
    pub name: String,
    #[serde(default = "home")]
    pub home: String,
    #[serde(default = "shell")]
    pub shell: String,
    /// The supplementary groups to which the user must belong.
    #[serde(default)]
    pub groups: Vec<String>,
}

fn home() -> String {
    "/nonexistent".to_owned()
}

fn shell() -> String {
    "/usr/sbin/nologin".to_owned()
}

impl User {
    /// Returns the script that creates the user.
    ///
    /// The primary group is created separately, because `useradd --user-group` fails if the group
    /// exists, and `--groups` fails for any group that does not exist yet, including the user's
    /// own.
    fn create_script(&self) -> Script {
        let (name, groups) = (quote(&self.name), self.groups.join(","));
        let groups = ["--groups", &groups].into_iter().filter(|_| !groups.is_empty());
        let options = words(["--home-dir", &self.home, "--shell", &self.shell].into_iter().chain(groups));
        Script::new(format!(
            "groupadd --system --force {name}\nuseradd --system --gid {name} --no-create-home {options} {name}"
        ))
    }
}

impl ResourceKind for User {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.home, &self.shell]
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.users.insert(self.name.clone());
        needs.groups.extend(self.groups.iter().cloned());
    }

    fn desired_state(&self) -> Option<Fields> {
        let mut want = fields([("home", &self.home), ("shell", &self.shell)]);
        want.extend(self.groups.iter().map(|g| (format!("in group {g}"), "yes".to_owned())));
        Some(want)
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        let user = match host.users.get(&self.name) {
            None => return ActualState::Unreadable(format!("{} was not probed", self.name)),
            Some(Fact::Unreadable(why)) => return ActualState::Unreadable(why.clone()),
            Some(Fact::Absent) => return ActualState::Absent,
            Some(Fact::Present(user)) => user,
        };
        let mut have = fields([("home", &user.home), ("shell", &user.shell)]);
        for group in &self.groups {
            let is_member = match host.groups.get(group) {
                Some(Fact::Present(members)) => members.contains(&self.name),
                Some(Fact::Absent) => false,
                Some(Fact::Unreadable(why)) => return ActualState::Unreadable(why.clone()),
                None => return ActualState::Unreadable(format!("group {group} was not probed")),
            };
            have.insert(format!("in group {group}"), if is_member { "yes" } else { "no" }.to_owned());
        }
        ActualState::Fields(have)
    }

    fn apply_script(&self, change: &Change) -> Script {
        let name = quote(&self.name);
        if matches!(change, Change::Remove) {
            return Script::new(format!("userdel {name}"));
        }
        if matches!(change, Change::Create(_)) {
            return self.create_script();
        }
        let mut calls = Vec::new();
        // `--prefix /.` still refers to the host's root, but makes usermod skip its check for
        // running processes. That is safe because only /etc/passwd changes, and running processes
        // keep their old home.
        for (field, option) in [("home", "--prefix /. --home"), ("shell", "--shell")] {
            if let Some(to) = change.new_value(field) {
                calls.push(format!("usermod {option} {} {name}", quote(to)));
            }
        }
        for group in &self.groups {
            if change.new_value(&format!("in group {group}")).is_some() {
                calls.push(format!("usermod -a -G {} {name}", quote(group)));
            }
        }
        Script::new(calls.join("\n"))
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        self.groups.iter().map(|group| (format!("group:{group}"), "the group must exist first")).collect()
    }
}

impl Removable for User {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Users)
    }
}
