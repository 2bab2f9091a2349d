//! The `etcd_member` resource kind. It decides from the cluster's state whether a member
//! bootstraps, joins or rejoins the cluster.

use serde::{Deserialize, Serialize};

use crate::base::shell::quote;
use crate::component::etcd::login::RootLogin;
use crate::component::etcd::members::parse_members;
use crate::facts::services::etcd::{EtcdEndpoint, EtcdRow, EtcdView};
use crate::facts::{Fact, Facts, Needs, View};
use crate::playbook::resource::change::{ActualState, Change, FieldChange, Fields, fields};
use crate::playbook::resource::file::sha256;
use crate::playbook::resource::paths::parent_prerequisites;
use crate::playbook::resource::{Prerequisite, ResolveError, Resolver, ResourceKind, Script};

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
    /// Finds this member in the member list. The peer URL also matches, because a member has no
    /// name until it first starts.
    pub(crate) fn row<'a>(&self, etcd: &'a EtcdView) -> Option<&'a EtcdRow> {
        etcd.members.iter().find(|m| m.name == self.name || m.peer_urls.contains(&self.peer))
    }

    /// Returns the ids of the members to remove before joining.
    ///
    /// The ids cover any old entry with this member's name or peer URL, and the other members on
    /// this host that lost their data. They must be removed because etcd rejects a new member while
    /// a voter is unreachable.
    fn stale_member_ids<'a>(&self, etcd: &'a EtcdView, host: &Facts) -> Vec<&'a str> {
        let own_id = self.row(etcd).map(|m| m.id.as_str());
        let local_members = &host.services.etcd;
        let has_lost_data = |name: &String| matches!(local_members.get(name), Some(Fact::Present(fact)) if !fact.has_data || fact.is_damaged);
        let others = etcd.members.iter().filter(|m| has_lost_data(&m.name)).map(|m| m.id.as_str());
        own_id.into_iter().chain(others.filter(|id| Some(*id) != own_id)).collect()
    }

    /// Returns whether all the members that a rejoin keeps are healthy, so that this member's data is not needed.
    fn can_be_replaced(&self, etcd: &EtcdView, host: &Facts) -> bool {
        let stale = self.stale_member_ids(etcd, host);
        etcd.margin() >= 0
            && etcd.members.iter().all(|row| stale.contains(&&*row.id) || etcd.healthy.contains(&row.name))
    }

    fn join_plan(&self, etcd: &EtcdView, host: &Facts) -> Change {
        if etcd.members.is_empty() {
            return Change::Late("cannot join etcd: no member is responding".to_owned());
        }
        let stale = self.stale_member_ids(etcd, host);
        let kept = etcd.members.iter().filter(|m| !stale.contains(&m.id.as_str()));
        let mut cluster: Vec<String> =
            kept.flat_map(|m| m.peer_urls.iter().map(|url| format!("{}={url}", m.name))).collect();
        cluster.push(format!("{}={}", self.name, self.peer));
        let mut rows =
            vec![FieldChange::new("start", "join"), FieldChange::new("cluster", cluster.join(","))];
        if !stale.is_empty() {
            rows.push(FieldChange::new("replaces", stale.join(" ")));
        }
        Change::Create(rows)
    }

    /// Returns the client URLs of the other members, quoted for the shell.
    fn other_endpoints(&self) -> String {
        crate::base::shell::words(self.endpoints.split_whitespace().filter(|e| *e != self.client))
    }

    pub(crate) fn login_script(&self) -> String {
        let others: Vec<&str> = self.endpoints.split_whitespace().filter(|url| *url != self.client).collect();
        self.root.script(&self.ca, &self.identity, &others.join(" "), &self.endpoints)
    }

    /// Returns the script that writes the bootstrap settings. They are kept in `/run` because etcd
    /// reads them only when it starts without data.
    fn bootstrap_script(&self, state: &str, cluster: &str) -> String {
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

    fn join_script(&self, change: &Change) -> String {
        let body = |id: &str| quote(&format!("{{\"ID\":\"{id}\"}}"));
        let remove = |id: &str| format!("etcd_retry /v3/cluster/member/remove {}\n", body(id));
        let stale = change.new_value("replaces").unwrap_or_default();
        let remove: String = stale.split_whitespace().map(remove).collect();
        let unit = quote(&self.unit);
        format!(
            "{login}systemctl stop {unit}\n{remove}hac_erase {data}/member\n\
             etcd_retry /v3/cluster/member/add {add}\n\
             id=$(printf %s \"$etcd_answer\" | sed -n 's/.*\"member\": *{{\"ID\": *\"\\([0-9]*\\)\".*/\\1/p')\n\
             {initial}hac_reload_units {unit}\nsystemctl enable {unit}\nsystemctl start --no-block {unit}\n\
             etcd_promote \"$id\" {others}\nhac_paid {unit}\n",
            login = self.login_script(),
            others = self.other_endpoints(),
            data = quote(&self.data),
            add = quote(&format!("{{\"peerURLs\":[\"{}\"],\"isLearner\":true}}", self.peer)),
            initial = self.bootstrap_script("existing", change.new_value("cluster").unwrap_or_default()),
        )
    }
}

impl ResourceKind for EtcdMember {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.data, &self.ca, &self.identity]
    }

    fn has_vote(&self) -> bool {
        true
    }

    fn add_needs(&self, needs: &mut Needs) {
        let endpoint = EtcdEndpoint {
            client_url: self.client.clone(),
            metrics_url: self.metrics.clone(),
            peer_url: self.peer.clone(),
            data: self.data.clone(),
            identity: self.identity.clone(),
            ca: self.ca.clone(),
        };
        needs.services.etcd.insert(self.name.clone(), endpoint);
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("member", "has its data"), ("peer", &self.peer)]))
    }

    fn actual_state(&self, host: &Facts, cluster: &View) -> ActualState {
        let fact = match host.services.etcd.get(&self.name) {
            Some(Fact::Present(fact)) => fact,
            Some(Fact::Unreadable(reason)) => return ActualState::Unreadable(reason.clone()),
            _ => return ActualState::Unreadable(format!("etcd member {} was not probed", self.name)),
        };
        if !fact.has_data {
            return ActualState::Absent;
        }
        let row = self.row(&cluster.services.etcd);
        let registered_peer =
            row.filter(|m| !m.peer_urls.contains(&self.peer)).and_then(|m| m.peer_urls.first());
        let peer = registered_peer.unwrap_or(&self.peer);
        // The data of a member that was removed from the cluster is useless.
        let was_removed = row.is_none() && !cluster.services.etcd.members.is_empty();
        let member = match row {
            _ if was_removed => "was removed",
            Some(row) if row.is_learner => LEARNER,
            _ if fact.is_damaged && self.can_be_replaced(&cluster.services.etcd, host) => "has damaged data",
            _ => "has its data",
        };
        ActualState::Fields(fields([("member", member), ("peer", peer)]))
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        let etcd = &cluster.services.etcd;
        let unobserved = etcd.unobserved(parse_members(&self.cluster).map(|(name, _)| name));
        match self.actual_state(host, cluster) {
            ActualState::Fields(have) if Some(&have) == self.desired_state().as_ref() => Change::None,
            ActualState::Unreadable(reason) => Change::Unreadable(reason),
            ActualState::Fields(have) if have.get("member").is_some_and(|m| m == LEARNER) => {
                let id = self.row(etcd).map_or_default(|m| m.id.clone());
                let start = FieldChange { from: LEARNER.to_owned(), ..FieldChange::new("start", "promote") };
                Change::Update(vec![start, FieldChange::new("id", id)])
            }
            _ if etcd.has_split_brain() => Change::Refused(
                "cannot join etcd: two separate clusters are running (split brain)".to_owned(),
            ),
            _ if etcd.is_formed => self.join_plan(etcd, host),
            _ if !unobserved.is_empty() => Change::Unreadable(format!(
                "cannot determine whether an etcd cluster exists: {} could not be probed",
                unobserved.join(", ")
            )),
            _ => Change::Create(vec![FieldChange::new("start", "first")]),
        }
    }

    fn apply_script(&self, change: &Change) -> Script {
        if matches!(change, Change::Remove) {
            return self.removal_script();
        }
        match change.new_value("start") {
            Some("join") => Script::new(self.join_script(change)),
            Some("promote") => {
                let id = quote(change.new_value("id").unwrap_or_default());
                Script::new(format!("{}etcd_promote {id} {}\n", self.login_script(), self.other_endpoints()))
            }
            _ => Script::new(self.bootstrap_script("new", &self.cluster)),
        }
    }

    /// Returns the script that transfers leadership to the member with the id `to`. The request
    /// goes to the local member, because only the leader can transfer leadership.
    fn leader_transfer_script(&self, _from: &str, to: &str) -> Option<Script> {
        let login = self.root.script(&self.ca, &self.identity, &self.client, &self.endpoints);
        let body = quote(&format!("{{\"targetID\":\"{to}\"}}"));
        Some(Script::new(format!(
            "{login}etcd_call /v3/maintenance/transfer-leadership {body} || {{ echo \"etcd: $etcd_answer\" >&2; exit 1; }}\n"
        )))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        let secrets = resolver.secrets().ok_or(ResolveError::NoSecrets)?;
        // The initial cluster token is not a secret, because etcd logs it. Deriving the token from
        // the CA certificate makes it unique to this cluster.
        self.token = Some(sha256(&secrets.authority.cert_pem)[..16].to_owned());
        self.root = RootLogin::resolve(resolver)?;
        Ok(())
    }

    /// The member depends on the data directory, so that the member leaves before the directory is
    /// removed.
    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        let data = (format!("directory:{}", self.data), "the directory must exist first");
        parent_prerequisites(&self.data).into_iter().chain([data]).collect()
    }
}
