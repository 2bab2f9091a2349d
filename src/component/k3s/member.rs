//! The `k3s_member` resource kind. It decides from the state of all servers whether a K3s server
//! bootstraps or joins the cluster.

use serde::{Deserialize, Serialize};

use crate::base::shell::quote;
use crate::component::etcd::members::parse_members;
use crate::facts::services::etcd::EtcdView;
use crate::facts::services::k3s::K3sEndpoint;
use crate::facts::{Fact, Facts, Needs, View};
use crate::playbook::resource::change::{ActualState, Change, FieldChange, Fields, fields};
use crate::playbook::resource::paths::parent_prerequisites;
use crate::playbook::resource::{Prerequisite, Removable, RemovalPolicy, RemovalStage, ResourceKind, Script};

/// The file that configures a server without data to bootstrap or join.
const BOOTSTRAP_FILE: &str = "/run/hacluster/k3s.initial";
/// The token with the hash of the cluster's CA, which lets a joining server verify the others.
const JOIN_TOKEN_FILE: &str = "/etc/rancher/k3s/join-token";
/// The number of restarts after which a first start counts as failed permanently, for example
/// because the token is wrong.
const MAX_RESTARTS: u32 = 8;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct K3sMember {
    /// The node name.
    pub name: String,
    /// The data directory, such as `/var/lib/rancher/k3s`.
    pub data: String,
    /// The port of the Kubernetes API.
    pub port: String,
    /// The systemd unit that runs the server.
    pub unit: String,
    /// All servers in the inventory, as `node1=192.168.15.101,...`.
    pub cluster: String,
    /// The inventory's reference to the join token, such as `secret://k3s-token`.
    pub token: String,
    /// Whether the step only creates the cluster if there is none, instead of joining it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub bootstrap: bool,
}

impl K3sMember {
    /// Returns whether this server is in etcd's member list. The address also matches, because a
    /// member has no name until it starts.
    fn is_registered(&self, k3s: &EtcdView) -> bool {
        let own = parse_members(&self.cluster).find(|(name, _)| *name == self.name);
        let own = own.map(|(_, address)| format!("https://{address}:"));
        k3s.members.iter().any(|row| {
            row.name == self.name
                || own.iter().any(|own| row.peer_urls.iter().any(|url| url.starts_with(own)))
        })
    }

    /// Plans how this server joins the existing cluster through a healthy server.
    fn plan_join(&self, k3s: &EtcdView) -> Change {
        if self.is_registered(k3s) {
            return Change::Late(format!("{} is still in the K3s member list", self.name));
        }
        let is_healthy_peer =
            |(name, _): &(&str, &str)| *name != self.name && k3s.healthy.iter().any(|member| member == name);
        match parse_members(&self.cluster).find(is_healthy_peer) {
            Some((_, address)) => Change::Create(vec![
                FieldChange::new("start", "join"),
                FieldChange::new("server", format!("https://{address}:{}", self.port)),
            ]),
            None => Change::Refused(
                "cannot join the existing K3s cluster: none of its servers is healthy".to_owned(),
            ),
        }
    }
}

impl ResourceKind for K3sMember {
    fn name(&self) -> String {
        if self.bootstrap { format!("{} bootstraps", self.name) } else { self.name.clone() }
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.data]
    }

    fn has_vote(&self) -> bool {
        !self.bootstrap
    }

    fn generated_secret_name(&self) -> Option<&str> {
        self.token.strip_prefix("secret://")
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.services.k3s =
            Some(K3sEndpoint { data: self.data.clone(), port: self.port.clone(), extra_paths: Vec::new() });
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("member", "has its data")]))
    }

    fn actual_state(&self, host: &Facts, cluster: &View) -> ActualState {
        let fact = match &host.services.k3s {
            Some(Fact::Present(fact)) => fact,
            Some(Fact::Unreadable(reason)) => return ActualState::Unreadable(reason.clone()),
            _ => return ActualState::Unreadable(format!("K3s on {} was not probed", self.name)),
        };
        let k3s = &cluster.services.k3s;
        // The data of a server that was removed from the cluster is useless.
        let was_removed = !k3s.members.is_empty() && !self.is_registered(k3s);
        if self.bootstrap && k3s.is_formed {
            return ActualState::Fields(self.desired_state().unwrap_or_default());
        }
        if !fact.has_data {
            return ActualState::Absent;
        }
        ActualState::Fields(fields([("member", if was_removed { "was removed" } else { "has its data" })]))
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        let k3s = &cluster.services.k3s;
        let unobserved = k3s.unobserved(parse_members(&self.cluster).map(|(name, _)| name));
        match self.actual_state(host, cluster) {
            ActualState::Fields(have) if Some(&have) == self.desired_state().as_ref() => Change::None,
            ActualState::Unreadable(reason) => Change::Unreadable(reason),
            _ if k3s.has_split_brain() => {
                Change::Refused("cannot join K3s: two separate clusters are running (split brain)".to_owned())
            }
            _ if k3s.is_formed => self.plan_join(k3s),
            _ if !unobserved.is_empty() => Change::Unreadable(format!(
                "cannot determine whether a K3s cluster exists: {} could not be probed",
                unobserved.join(", ")
            )),
            _ if self.bootstrap => Change::Create(vec![FieldChange::new("start", "first")]),
            _ => Change::Late("the first server has not created the cluster yet".to_owned()),
        }
    }

    fn apply_script(&self, change: &Change) -> Script {
        let (unit, db) = (quote(&self.unit), quote(&format!("{}/server/db", self.data)));
        let stop = format!("systemctl stop {unit}\nhac_erase {db}\n");
        if matches!(change, Change::Remove) {
            return Script::new(stop);
        }
        // K3s reads these settings only while it has no data.
        let (prepare, settings, wait) = match change.new_value("server") {
            Some(url) => (
                &*stop,
                format!("K3S_URL={url}\nK3S_TOKEN_FILE={JOIN_TOKEN_FILE}\n"),
                format!(
                    "k3s_wait {unit} {MAX_RESTARTS} {} test -d {db}/etcd/member",
                    quote(&format!("join {url}"))
                ),
            ),
            None => (
                "",
                "K3S_CLUSTER_INIT=true\n".to_owned(),
                format!(
                    "k3s_wait {unit} {MAX_RESTARTS} start kubectl --request-timeout=5s get --raw /readyz"
                ),
            ),
        };
        Script::new(format!(
            "{prepare}mkdir -p /run/hacluster\nprintf %s {} >{BOOTSTRAP_FILE}\nhac_reload_units {unit}\n\
             systemctl enable {unit}\nsystemctl start --no-block {unit}\nhac_paid {unit}\n{}{wait}\n",
            quote(&settings),
            include_str!("wait.sh"),
        ))
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        parent_prerequisites(&self.data)
    }
}

impl Removable for K3sMember {
    fn removal_policy(&self) -> RemovalPolicy {
        if self.bootstrap {
            return RemovalPolicy::Never;
        }
        let lost = format!("the Kubernetes datastore of {}", self.name);
        RemovalPolicy::WithData { stage: RemovalStage::Members, why: "it holds data", lost }
    }
}
