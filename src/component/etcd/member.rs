//! The `etcd_member` resource kind. It decides from the cluster's state whether a member
//! bootstraps, joins or rejoins the cluster.

use serde::{Deserialize, Serialize};

use crate::component::etcd::facts::{EtcdEndpoint, EtcdRow, EtcdView};
use crate::component::etcd::login::RootLogin;
use crate::component::etcd::members::members;
use crate::facts::{Fact, Facts, Needs, View};
use crate::resource::change::{Change, Field, Fields, Have, fields};
use crate::resource::file::sha256;
use crate::resource::paths::parents;
use crate::resource::{Manage, Prerequisite, ResolveError, Resolver, Script};
use crate::shell::quote;

/// The state of a member whose join was interrupted: it has data but no vote.
const LEARNER: &str = "only learns";

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdMember {
    pub name: String,
    /// The peer URL, such as `https://192.168.15.101:2480`.
    pub peer: String,
    pub client: String,
    /// The metrics URL, such as `http://127.0.0.1:2481`.
    pub metrics: String,
    pub data: String,
    /// The systemd unit that runs the member.
    pub unit: String,
    /// The initial cluster, as `name=peer,...`.
    pub cluster: String,
    /// The client URLs of all planned members, separated by spaces.
    pub endpoints: String,
    pub ca: String,
    /// The path of the client certificate and key, without the extension.
    pub identity: String,
    /// Whether the whole cluster is being removed, so that the member need not deregister.
    #[serde(skip)]
    pub last: bool,
    #[serde(skip)]
    pub token: Option<String>,
    #[serde(skip)]
    pub root: RootLogin,
}

impl EtcdMember {
    /// Returns the planned members that could not be probed.
    fn unknown<'a>(&'a self, etcd: &EtcdView) -> Vec<&'a str> {
        etcd.unseen(members(&self.cluster).map(|(name, _)| name))
    }

    /// Finds this member in the member list. The peer URL also matches, because a member has no
    /// name until it first starts.
    pub(crate) fn row<'a>(&self, etcd: &'a EtcdView) -> Option<&'a EtcdRow> {
        etcd.members.iter().find(|m| m.name == self.name || m.peer_urls.contains(&self.peer))
    }

    /// Returns the ids of the members to remove before joining.
    ///
    /// These are the entry with this member's name or peer URL, and the other members on this host
    /// that lost their data. etcd rejects a new member while a voter is unreachable.
    fn stale<'a>(&self, etcd: &'a EtcdView, host: &Facts) -> Vec<&'a str> {
        let own = self.row(etcd).map(|m| m.id.as_str());
        let known = &host.services.etcd;
        let lost = |name: &String| matches!(known.get(name), Some(Fact::Present(fact)) if !fact.data);
        let others = etcd.members.iter().filter(|m| lost(&m.name)).map(|m| m.id.as_str());
        own.into_iter().chain(others.filter(|id| Some(*id) != own)).collect()
    }

    fn join_plan(&self, etcd: &EtcdView, host: &Facts) -> Change {
        if etcd.members.is_empty() {
            return Change::Late("cannot join etcd: no member is responding".to_owned());
        }
        let stale = self.stale(etcd, host);
        let kept = etcd.members.iter().filter(|m| !stale.contains(&m.id.as_str()));
        let mut cluster: Vec<String> =
            kept.flat_map(|m| m.peer_urls.iter().map(|url| format!("{}={url}", m.name))).collect();
        cluster.push(format!("{}={}", self.name, self.peer));
        let mut rows = vec![Field::new("start", "join"), Field::new("cluster", cluster.join(","))];
        if !stale.is_empty() {
            rows.push(Field::new("replaces", stale.join(" ")));
        }
        Change::Create(rows)
    }

    /// Returns the client URLs of the other members, quoted for the shell.
    fn others(&self) -> String {
        crate::shell::words(self.endpoints.split_whitespace().filter(|e| *e != self.client))
    }

    pub(crate) fn login(&self) -> String {
        let others: Vec<&str> = self.endpoints.split_whitespace().filter(|url| *url != self.client).collect();
        self.root.script(&self.ca, &self.identity, &others.join(" "), &self.endpoints)
    }

    /// Returns the script that writes the bootstrap settings. They are kept in `/run` because etcd
    /// reads them only when it starts without data.
    fn initial(&self, state: &str, cluster: &str) -> String {
        let token = self.token.as_deref().unwrap_or_default();
        let lines = format!(
            "ETCD_INITIAL_CLUSTER={cluster}\nETCD_INITIAL_CLUSTER_STATE={state}\nETCD_INITIAL_CLUSTER_TOKEN={token}\nETCD_INITIAL_ADVERTISE_PEER_URLS={}\n",
            self.peer
        );
        let path = format!("/run/hacluster/etcd-{}.initial", self.name);
        format!(
            "mkdir -p /run/hacluster; chmod 0755 /run/hacluster\n(umask 077; printf %s {} >{})\n",
            quote(&lines),
            quote(&path)
        )
    }

    fn join(&self, change: &Change) -> String {
        let body = |id: &str| quote(&format!("{{\"ID\":\"{id}\"}}"));
        let remove = |id: &str| format!("etcd_retry /v3/cluster/member/remove {}\n", body(id));
        let stale = change.to("replaces").unwrap_or_default();
        let remove: String = stale.split_whitespace().map(remove).collect();
        let unit = quote(&self.unit);
        format!(
            "{login}systemctl stop {unit}\n{remove}hac_erase {data}/member\n\
             etcd_retry /v3/cluster/member/add {add}\n\
             id=$(printf %s \"$etcd_answer\" | sed -n 's/.*\"member\": *{{\"ID\": *\"\\([0-9]*\\)\".*/\\1/p')\n\
             {initial}hac_reload_units {unit}\nsystemctl enable {unit}\nsystemctl start --no-block {unit}\n\
             etcd_promote \"$id\" {others}\nhac_paid {unit}\n",
            login = self.login(),
            others = self.others(),
            data = quote(&self.data),
            remove = remove,
            add = quote(&format!("{{\"peerURLs\":[\"{}\"],\"isLearner\":true}}", self.peer)),
            initial = self.initial("existing", change.to("cluster").unwrap_or_default()),
        )
    }
}

impl Manage for EtcdMember {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.data, &self.ca, &self.identity]
    }

    fn has_vote(&self) -> bool {
        true
    }

    fn needs(&self, needs: &mut Needs) {
        let endpoint = EtcdEndpoint {
            client_url: self.client.clone(),
            metrics_url: self.metrics.clone(),
            data: self.data.clone(),
            identity: self.identity.clone(),
            ca: self.ca.clone(),
        };
        needs.services.etcd.insert(self.name.clone(), endpoint);
    }

    fn want(&self) -> Option<Fields> {
        Some(fields([("member", "has its data"), ("peer", &self.peer)]))
    }

    fn have(&self, host: &Facts, cluster: &View) -> Have {
        let fact = match host.services.etcd.get(&self.name) {
            Some(Fact::Present(fact)) => fact,
            Some(Fact::Unreadable(why)) => return Have::Unreadable(why.clone()),
            _ => return Have::Unreadable(format!("etcd member {} was not probed", self.name)),
        };
        if !fact.data {
            return Have::Absent;
        }
        let row = self.row(&cluster.services.etcd);
        let moved = row.filter(|m| !m.peer_urls.contains(&self.peer)).and_then(|m| m.peer_urls.first());
        let peer = moved.unwrap_or(&self.peer);
        // The data of a member that was removed from the cluster is useless.
        let gone = row.is_none() && !cluster.services.etcd.members.is_empty();
        let member = match row {
            _ if gone => "was removed",
            Some(row) if row.learner => LEARNER,
            _ => "has its data",
        };
        Have::Fields(fields([("member", member), ("peer", peer)]))
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        match self.have(host, cluster) {
            Have::Fields(have) if Some(&have) == self.want().as_ref() => Change::None,
            Have::Unreadable(why) => Change::Unreadable(why),
            Have::Fields(have) if have.get("member").is_some_and(|m| m == LEARNER) => {
                let id = self.row(&cluster.services.etcd).map(|m| m.id.clone()).unwrap_or_default();
                let field =
                    |name: &str, from: &str, to| Field { name: name.to_owned(), from: from.to_owned(), to };
                Change::Update(vec![field("start", LEARNER, "promote".to_owned()), field("id", "", id)])
            }
            _ if cluster.services.etcd.split() => Change::Refused(
                "cannot join etcd: two separate clusters are running (split brain)".to_owned(),
            ),
            _ if cluster.services.etcd.formed => self.join_plan(&cluster.services.etcd, host),
            _ if !self.unknown(&cluster.services.etcd).is_empty() => Change::Unreadable(format!(
                "cannot determine whether an etcd cluster exists: {} could not be probed",
                self.unknown(&cluster.services.etcd).join(", ")
            )),
            _ => Change::Create(vec![Field {
                name: "start".to_owned(),
                from: String::new(),
                to: "first".to_owned(),
            }]),
        }
    }

    fn apply(&self, change: &Change) -> Script {
        if matches!(change, Change::Remove) {
            return self.farewell();
        }
        match change.to("start") {
            Some("join") => Script::new(self.join(change)),
            Some("promote") => {
                let id = quote(change.to("id").unwrap_or_default());
                Script::new(format!("{}etcd_promote {id} {}\n", self.login(), self.others()))
            }
            _ => Script::new(self.initial("new", &self.cluster)),
        }
    }

    /// Sends the request to this member, because only the leader can transfer leadership. `to` is a
    /// member id.
    fn hand_over(&self, _from: &str, to: &str) -> Option<Script> {
        let login = self.root.script(&self.ca, &self.identity, &self.client, &self.endpoints);
        let body = quote(&format!("{{\"targetID\":\"{to}\"}}"));
        Some(Script::new(format!(
            "{login}etcd_call /v3/maintenance/transfer-leadership {body} || {{ echo \"etcd: $etcd_answer\" >&2; exit 1; }}\n"
        )))
    }

    fn resolve(&mut self, with: &dyn Resolver) -> Result<(), ResolveError> {
        let secrets = with.secrets().ok_or(ResolveError::NoSecrets)?;
        // The token is not a secret, because etcd logs it. The CA certificate makes it unique to
        // this cluster.
        self.token = Some(sha256(&secrets.authority.cert_pem)[..16].to_owned());
        self.root = RootLogin::resolve(with)?;
        Ok(())
    }

    /// Depends on the data directory, so that the member leaves before the directory is removed.
    fn after(&self) -> Vec<Prerequisite> {
        let data = (format!("directory:{}", self.data), "its directory comes first");
        parents(&self.data).into_iter().chain([data]).collect()
    }
}
