//! The `k3s_member` resource kind. It decides from the state of all servers whether a K3s server
//! bootstraps or joins the cluster.

use serde::{Deserialize, Serialize};

use crate::component::etcd::facts::EtcdView;
use crate::component::etcd::members::members;
use crate::component::k3s::facts::K3sEndpoint;
use crate::facts::{Fact, Facts, Needs, View};
use crate::resource::change::{Change, Field, Fields, Have, fields};
use crate::resource::paths::parents;
use crate::resource::{Manage, Prerequisite, Removal, Retire, Script, Turn};
use crate::shell::quote;

/// The file that configures a server without data to bootstrap or join.
const INITIAL: &str = "/run/hacluster/k3s.initial";
/// The number of restarts after which a join has failed for good, for example because the token is
/// wrong.
const HOPELESS: u32 = 8;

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
    fn url(&self, address: &str) -> String {
        format!("https://{address}:{}", self.port)
    }

    /// Returns whether this server is in etcd's member list. The address also matches, because a
    /// member has no name until it starts.
    fn counted(&self, k3s: &EtcdView) -> bool {
        let own = members(&self.cluster).find(|(name, _)| *name == self.name);
        let own = own.map(|(_, address)| format!("https://{address}:"));
        k3s.members.iter().any(|row| {
            row.name == self.name
                || own.iter().any(|own| row.peer_urls.iter().any(|url| url.starts_with(own)))
        })
    }

    /// Plans the start of a new cluster. The first server in the inventory bootstraps it, and the
    /// others join that server.
    fn first_start(&self) -> Change {
        match members(&self.cluster).next() {
            Some((name, address)) if name != self.name => {
                Change::Create(vec![Field::new("start", "first"), Field::new("server", self.url(address))])
            }
            _ => Change::Create(vec![Field::new("start", "first")]),
        }
    }

    /// Plans a join through a healthy server.
    fn join(&self, k3s: &EtcdView) -> Change {
        if self.counted(k3s) {
            return Change::Late(format!("{} is still in the K3s member list", self.name));
        }
        let well =
            |(name, _): &(&str, &str)| *name != self.name && k3s.healthy.iter().any(|well| well == name);
        match members(&self.cluster).find(well) {
            Some((_, address)) => {
                Change::Create(vec![Field::new("start", "join"), Field::new("server", self.url(address))])
            }
            None => Change::Refused(
                "cannot join the existing K3s cluster: none of its servers is healthy".to_owned(),
            ),
        }
    }

    /// Returns the script that writes the bootstrap setting, which K3s reads only when it has no
    /// data.
    fn initial(change: &Change) -> String {
        let line = change
            .to("server")
            .map_or_else(|| "K3S_CLUSTER_INIT=true\n".to_owned(), |server| format!("K3S_URL={server}\n"));
        format!("mkdir -p /run/hacluster\nprintf %s {} >{INITIAL}\n", quote(&line))
    }
}

impl Manage for K3sMember {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.data]
    }

    fn has_vote(&self) -> bool {
        true
    }

    fn secret(&self) -> Option<&str> {
        self.token.strip_prefix("secret://")
    }

    fn needs(&self, needs: &mut Needs) {
        needs.services.k3s =
            Some(K3sEndpoint { data: self.data.clone(), port: self.port.clone(), more: Vec::new() });
    }

    fn want(&self) -> Option<Fields> {
        Some(fields([("member", "has its data")]))
    }

    fn have(&self, host: &Facts, cluster: &View) -> Have {
        let fact = match &host.services.k3s {
            Some(Fact::Present(fact)) => fact,
            Some(Fact::Unreadable(why)) => return Have::Unreadable(why.clone()),
            _ => return Have::Unreadable(format!("K3s on {} was not probed", self.name)),
        };
        let k3s = &cluster.services.k3s;
        // The data of a server that was removed from the cluster is useless.
        let gone = !k3s.members.is_empty() && !self.counted(k3s);
        if !fact.data {
            return Have::Absent;
        }
        Have::Fields(fields([("member", if gone { "was removed" } else { "has its data" })]))
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        let k3s = &cluster.services.k3s;
        let unseen = k3s.unseen(members(&self.cluster).map(|(name, _)| name));
        match self.have(host, cluster) {
            Have::Fields(have) if Some(&have) == self.want().as_ref() => Change::None,
            Have::Unreadable(why) => Change::Unreadable(why),
            _ if k3s.split() => Change::Refused(
                "cannot join K3s: two separate clusters are running (split brain)".to_owned(),
            ),
            _ if k3s.formed => self.join(k3s),
            _ if !unseen.is_empty() => Change::Unreadable(format!(
                "cannot determine whether a K3s cluster exists: {} could not be probed",
                unseen.join(", ")
            )),
            _ => self.first_start(),
        }
    }

    fn apply(&self, change: &Change) -> Script {
        let (unit, db) = (quote(&self.unit), quote(&format!("{}/server/db", self.data)));
        let stop = format!("systemctl stop {unit}\nhac_erase {db}\n");
        match change.to("start") {
            _ if matches!(change, Change::Remove) => Script::new(stop),
            Some("join") => Script::new(format!(
                "{stop}{}hac_reload_units {unit}\nsystemctl enable {unit}\nsystemctl start --no-block {unit}\nhac_paid {unit}\n\
                 until [ -d {db}/etcd/member ]; do\n\
                 if [ \"$(systemctl show -P NRestarts {unit})\" -ge {HOPELESS} ]; then\n\
                 echo \"cannot join the K3s cluster at {url}:\" >&2\n\
                 journalctl -q --no-pager -o cat -n 200 -u {unit} | grep level=fatal | tail -n 1 >&2\nexit 1\nfi\n\
                 sleep 0.5\ndone\n",
                Self::initial(change),
                url = change.to("server").unwrap_or_default(),
            )),
            _ => Script::new(Self::initial(change)),
        }
    }

    fn after(&self) -> Vec<Prerequisite> {
        parents(&self.data)
    }
}

impl Retire for K3sMember {
    fn removal(&self) -> Removal {
        let lost = format!("the Kubernetes datastore of {}", self.name);
        Removal::WithData { turn: Turn::Members, why: "it holds data", lost }
    }

    fn left(&self, host: &Facts, cluster: &View) -> Option<Have> {
        Some(self.have(host, cluster))
    }
}
