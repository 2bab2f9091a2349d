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
/// The number of restarts after which joining the cluster counts as failed permanently, for example
/// because the token is wrong.
const MAX_JOIN_RESTARTS: u32 = 8;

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
}

impl K3sMember {
    /// Plans the start of this server, which joins through the server at `address` if there is one.
    fn plan_start(&self, start: &str, address: Option<&str>) -> Change {
        let url = address.map(|address| format!("https://{address}:{}", self.port));
        let mut rows = vec![FieldChange::new("start", start)];
        rows.extend(url.map(|url| FieldChange::new("server", url)));
        Change::Create(rows)
    }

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

    /// Plans the start of a new cluster. The first server in the inventory bootstraps it, and the
    /// others join that server.
    fn plan_bootstrap(&self) -> Change {
        let first = parse_members(&self.cluster).next().filter(|(name, _)| *name != self.name);
        self.plan_start("first", first.map(|(_, address)| address))
    }

    /// Plans how this server joins the existing cluster through a healthy server.
    fn plan_join(&self, k3s: &EtcdView) -> Change {
        if self.is_registered(k3s) {
            return Change::Late(format!("{} is still in the K3s member list", self.name));
        }
        let is_healthy_peer =
            |(name, _): &(&str, &str)| *name != self.name && k3s.healthy.iter().any(|member| member == name);
        match parse_members(&self.cluster).find(is_healthy_peer) {
            Some((_, address)) => self.plan_start("join", Some(address)),
            None => Change::Refused(
                "cannot join the existing K3s cluster: none of its servers is healthy".to_owned(),
            ),
        }
    }

    /// Returns the script that writes the bootstrap setting, which K3s reads only when it has no
    /// data.
    fn bootstrap_script(change: &Change) -> String {
        let line = change
            .new_value("server")
            .map_or_else(|| "K3S_CLUSTER_INIT=true\n".to_owned(), |server| format!("K3S_URL={server}\n"));
        format!("mkdir -p /run/hacluster\nprintf %s {} >{BOOTSTRAP_FILE}\n", quote(&line))
    }
}

impl ResourceKind for K3sMember {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.data]
    }

    fn has_vote(&self) -> bool {
        true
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
            _ => self.plan_bootstrap(),
        }
    }

    fn apply_script(&self, change: &Change) -> Script {
        let (unit, db) = (quote(&self.unit), quote(&format!("{}/server/db", self.data)));
        let stop = format!("systemctl stop {unit}\nhac_erase {db}\n");
        match change.new_value("start") {
            _ if matches!(change, Change::Remove) => Script::new(stop),
            Some("join") => Script::new(format!(
                "{stop}{}hac_reload_units {unit}\nsystemctl enable {unit}\nsystemctl start --no-block {unit}\nhac_paid {unit}\n\
                 {}k3s_wait_for_join {unit} {db} {MAX_JOIN_RESTARTS} {url}\n",
                Self::bootstrap_script(change),
                include_str!("join.sh"),
                url = quote(change.new_value("server").unwrap_or_default()),
            )),
            _ => Script::new(Self::bootstrap_script(change)),
        }
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        parent_prerequisites(&self.data)
    }
}

impl Removable for K3sMember {
    fn removal_policy(&self) -> RemovalPolicy {
        let lost = format!("the Kubernetes datastore of {}", self.name);
        RemovalPolicy::WithData { stage: RemovalStage::Members, why: "it holds data", lost }
    }
}
