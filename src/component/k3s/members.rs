//! The `k3s_members` resource kind, which runs on the leader and removes the K3s servers that left
//! the inventory or lost their data.

use serde::{Deserialize, Serialize};

use crate::base::quorum::majority;
use crate::base::shell::{quote, words};
use crate::component::etcd::api::ETCD_API;
use crate::component::etcd::members::parse_members;
use crate::facts::services::etcd::EtcdRow;
use crate::facts::{Facts, Needs, View};
use crate::playbook::resource::change::{ActualState, Change, FieldChange, Fields, fields};
use crate::playbook::resource::{Removable, RemovalPolicy, ResourceKind, Script};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct K3sMembers {
    #[serde(default)]
    pub name: String,
    /// All servers in the inventory, as `node1=192.168.15.101,...`.
    pub cluster: String,
    /// The data directory, such as `/var/lib/rancher/k3s`.
    pub data: String,
}

impl K3sMembers {
    /// Returns the entries in the member list whose host has no data or is not in the inventory.
    fn stale_members<'a>(&self, view: &'a View) -> Vec<&'a EtcdRow> {
        let k3s = &view.services.k3s;
        let has_no_data = |name: &str| k3s.without_data.iter().any(|host| host == name);
        let is_stale = |row: &&EtcdRow| {
            !parse_members(&self.cluster).any(|(name, _)| name == row.name) || has_no_data(&row.name)
        };
        k3s.members.iter().filter(is_stale).collect()
    }
}

impl ResourceKind for K3sMembers {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn set_step_name(&mut self, step: &str) {
        step.clone_into(&mut self.name);
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.data]
    }

    /// Requests no facts, because the `k3s_member` resources already probe the servers.
    fn add_needs(&self, _needs: &mut Needs) {}

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("lost members", "none")]))
    }

    fn actual_state(&self, _host: &Facts, cluster: &View) -> ActualState {
        let lost = self.stale_members(cluster);
        let names = lost.iter().map(|row| row.name.as_str()).collect::<Vec<_>>().join(", ");
        ActualState::Fields(fields([("lost members", if names.is_empty() { "none" } else { &names })]))
    }

    fn diff(&self, _host: &Facts, cluster: &View) -> Change {
        let (k3s, lost) = (&cluster.services.k3s, self.stale_members(cluster));
        if lost.is_empty() {
            return Change::None;
        }
        let names = lost.iter().map(|row| row.name.as_str()).collect::<Vec<_>>().join(", ");
        if k3s.has_split_brain() {
            return Change::Refused(format!(
                "cannot remove {names}: two separate K3s clusters are running (split brain)"
            ));
        }
        let remaining = k3s.members.iter().filter(|row| !lost.iter().any(|lost| lost.id == row.id));
        let (voters, margin) = k3s.voters_and_margin(remaining);
        if k3s.leader.is_none() || margin < 0 {
            return Change::Refused(format!(
                "cannot remove {names}: K3s needs a leader, and {} of the {voters} remaining servers must be healthy",
                majority(voters)
            ));
        }
        let ids = lost.iter().map(|row| row.id.as_str()).collect::<Vec<_>>().join(" ");
        let removed =
            FieldChange { name: "lost members".to_owned(), from: names.clone(), to: "none".to_owned() };
        Change::Update(vec![
            removed,
            FieldChange::new("nodes", names.replace(',', "")),
            FieldChange::new("removes", ids),
        ])
    }

    /// Returns the script that removes the stale servers. The script also deletes each Kubernetes
    /// node and its password, because K3s would otherwise reject a new node of the same name.
    fn apply_script(&self, change: &Change) -> Script {
        let list = |name: &str| change.new_value(name).unwrap_or_default().split_whitespace();
        let passwords: Vec<String> = list("nodes").map(|name| format!("{name}.node-password.k3s")).collect();
        let tls = format!("{}/server/tls/etcd", self.data);
        Script::new(format!(
            "{ETCD_API}\nkubectl delete node --ignore-not-found --timeout=60s {}\n\
             kubectl -n kube-system delete secret --ignore-not-found {}\n\
             etcd_login {} {} '' https://127.0.0.1:2382\netcd_remove {}\n",
            words(list("nodes")),
            words(passwords.iter().map(String::as_str)),
            quote(&format!("{tls}/server-ca.crt")),
            quote(&format!("{tls}/client")),
            words(list("removes")),
        ))
    }
}

impl Removable for K3sMembers {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::Never
    }

    fn evicts_members(&self) -> bool {
        true
    }
}
