//! The `groups` suite: each case has the state of the etcd or Patroni members, and expects which
//! members are healthy and which may be disrupted.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use hacluster::component::patroni::restart_sequence::{RestartStep, simulate_restarts};
use hacluster::facts::services::etcd::{EtcdFact, EtcdRow};
use hacluster::facts::services::patroni::PatroniFact;
use hacluster::facts::{Fact, Facts, View};
use hacluster::playbook::group::GroupId;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Case, NOW, toml_string};

/// The input of a group case. `hosts` gives the state of each member on each host.
///
/// An etcd member is `healthy`, `alone` (has data but no quorum), `other` (belongs to another
/// cluster), `empty` or `unread`.
///
/// A Patroni member is `leader`, `streaming`, `lagging` (not streaming), `starting`, `silent` (has
/// data but does not respond), `stranger` (leads another database), `empty` or `unread`. Two more
/// states model Patroni 3.0.2: `master` is a leader that lists its streaming replicas, and `told`
/// is a replica in that list. A `disconnected` replica of a later Patroni is in that list too.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct GroupCaseInput {
    #[serde(default)]
    members: Vec<String>,
    #[serde(default)]
    learners: Vec<String>,
    #[serde(default)]
    leader: String,
    /// The Patroni member name of each host whose member name differs from its host name.
    #[serde(default)]
    names: BTreeMap<String, String>,
    /// The settings for which each host's member has a pending restart, with their old and new
    /// values.
    #[serde(default)]
    pending: BTreeMap<String, BTreeMap<String, [String; 2]>>,
    /// The Patroni tags of each host's member.
    #[serde(default)]
    tags: BTreeMap<String, Value>,
    /// The replication lag of each host in bytes. The default is 0.
    #[serde(default)]
    lag: BTreeMap<String, u64>,
    #[serde(default)]
    config: Option<Value>,
    #[serde(default)]
    synchronous: Vec<String>,
    #[serde(default)]
    unreachable: Vec<String>,
    hosts: BTreeMap<String, BTreeMap<String, String>>,
}

impl GroupCaseInput {
    fn etcd_fact(&self, name: &str, member_state: &str) -> Fact<EtcdFact> {
        let row = |name: &String| EtcdRow {
            id: format!("id-{name}"),
            name: name.clone(),
            peer_urls: vec![format!("https://{name}:2480")],
            is_learner: self.learners.contains(name),
        };
        let healthy = member_state == "healthy" || member_state == "other";
        let known = if healthy { self.members.iter().map(row).collect() } else { Vec::new() };
        match member_state {
            "unread" => Fact::Unreadable("not read".to_owned()),
            "empty" => Fact::Present(EtcdFact::default()),
            _ => Fact::Present(EtcdFact {
                is_damaged: false,
                is_rebuilt: false,
                applied_index: 0,
                has_data: true,
                is_healthy: healthy,
                has_timed_out: false,
                member_id: Some(format!("id-{name}")),
                leader_id: (healthy && !self.leader.is_empty()).then(|| format!("id-{}", self.leader)),
                cluster_id: Some(if member_state == "other" { "2" } else { "1" }.to_owned()),
                members: known,
                is_auth_enabled: healthy.then_some(true),
                alarms: Vec::new(),
            }),
        }
    }

    fn member_name<'a>(&'a self, host: &'a str) -> &'a str {
        self.names.get(host).map_or(host, String::as_str)
    }

    fn cluster_members(&self) -> Value {
        let row = |(host, states): (&String, &BTreeMap<String, String>)| {
            let (role, state) = match states.get("patroni")?.as_str() {
                "leader" | "stranger" | "master" => ("leader", "running"),
                "streaming" if self.synchronous.contains(host) => ("sync_standby", "streaming"),
                "streaming" => ("replica", "streaming"),
                "lagging" | "told" | "disconnected" => ("replica", "running"),
                "starting" => ("replica", "starting"),
                "silent" => ("replica", "unknown"),
                _ => return None,
            };
            let lag = self.lag.get(host).copied().unwrap_or_default();
            let mut row = json!({ "name": self.member_name(host), "role": role, "state": state, "timeline": 2, "host": host });
            if role != "leader" {
                row["lag"] = json!(lag);
            }
            Some(row)
        };
        self.hosts.iter().filter_map(row).collect()
    }

    fn patroni_fact(&self, host: &str, member_state: &str) -> Fact<PatroniFact> {
        let own = |role: &str, state: &str| json!({ "role": role, "state": state, "timeline": 2, "database_system_identifier": "7412", "patroni": { "name": self.member_name(host) } });
        let member = match member_state {
            "stranger" => {
                let mut own = own("primary", "running");
                own["database_system_identifier"] = json!("9000");
                Some(own)
            }
            "leader" => Some(own("primary", "running")),
            "lagging" | "disconnected" => Some(own("replica", "running")),
            "told" => Some(json!({ "role": "replica", "state": "running", "timeline": 2 })),
            "master" => {
                let replicas = self.hosts.iter().filter(|(_, states)| {
                    states.get("patroni").is_some_and(|w| w == "told" || w == "disconnected")
                });
                let row = |(host, _): (&String, _)| json!({ "application_name": self.member_name(host), "state": "streaming" });
                let mut own = own("master", "running");
                own["replication"] = replicas.map(row).collect();
                Some(own)
            }
            "starting" => Some(json!({ "role": "replica", "state": "starting" })),
            "streaming" => {
                let mut own = own("replica", "running");
                own["replication_state"] = json!("streaming");
                Some(own)
            }
            _ => None,
        };
        if member_state == "unread" {
            return Fact::Unreadable("not read".to_owned());
        }
        let member = member.map(|own| self.with_tags_and_pending(host, own));
        let cluster = member.is_some().then(|| json!({ "members": self.cluster_members() }));
        Fact::Present(PatroniFact {
            has_data: member_state != "empty",
            has_timed_out: false,
            member,
            cluster,
            config: self.config.clone(),
        })
    }

    fn with_tags_and_pending(&self, host: &str, mut own: Value) -> Value {
        own["tags"] = self.tags.get(host).cloned().unwrap_or_default();
        if let Some(settings) = self.pending.get(host) {
            let reason = |(name, [old, new]): (&String, &[String; 2])| {
                (name.clone(), json!({ "old_value": old, "new_value": new }))
            };
            own["pending_restart"] = json!(true);
            own["pending_restart_reason"] = settings.iter().map(reason).collect();
        }
        own
    }

    fn view(&self) -> View {
        let facts = self.hosts.iter().map(|(host, states)| {
            let mut facts = Facts::default();
            for (name, member_state) in states {
                if name == "patroni" {
                    facts.services.patroni = Some(self.patroni_fact(host, member_state));
                } else {
                    facts.services.etcd.insert(name.clone(), self.etcd_fact(name, member_state));
                }
            }
            (host.clone(), facts)
        });
        View::from_facts(&facts.collect(), self.unreachable.clone(), NOW)
    }
}

pub(super) fn render_result(case: &Case) -> String {
    let input: GroupCaseInput = case.parse_input();
    let group = if case.category == "etcd" { GroupId::ETCD } else { GroupId::PATRONI };
    let view = input.view();
    let hosts: Vec<String> = input.hosts.keys().cloned().collect();
    let list = |hosts: &[String]| hosts.iter().map(|h| toml_string(h)).collect::<Vec<_>>().join(", ");
    let healthy_hosts: Vec<String> =
        hosts.iter().filter(|h| group.is_member_healthy(h, None, &view)).cloned().collect();
    let mut out =
        format!("[expect]\nformed = {}\nhealthy = {}\n", group.is_formed(&view), group.is_healthy(&view));
    if let Some(votes) = group.tally(&view) {
        let _ = writeln!(out, "margin = {} # votes", votes.margin());
    }
    let _ = writeln!(out, "well = [{}]", list(&healthy_hosts));
    let _ = writeln!(out, "order = [{}]", list(&group.rolling_order(hosts.clone(), &view)));
    out.extend(hosts.iter().map(|host| render_host(group, host, &view)));
    let split_brain: Vec<String> =
        view.services.split_brain_messages().iter().map(|message| toml_string(message)).collect();
    if !split_brain.is_empty() {
        let _ = writeln!(out, "divided = [{}]", split_brain.join(", "));
    }
    let pending: Vec<String> =
        hosts.iter().filter(|host| input.pending.contains_key(*host)).cloned().collect();
    if !pending.is_empty() {
        let moves: Vec<String> = simulate_restarts(pending, &view, false).iter().map(describe_step).collect();
        let _ = writeln!(out, "simulate = [{}]", list(&moves));
    }
    out
}

fn render_host(group: GroupId, host: &str, view: &View) -> String {
    let handover = match group.plan_handover(host, None, view) {
        Ok(handover) => handover.map(|to| format!("{} to {}", to.operation, to.to)),
        Err(refusal) => Some(format!("{:?}: {refusal}", refusal.reason)),
    };
    let disruption = group.blocks_disruption(host, None, view);
    // Show the refusal of a whole-host outage only if a single member may be disrupted. That happens only
    // on a host with several votes.
    let outage = group.blocks_host_outage(host, view).filter(|_| disruption.is_none());
    let [disruption, outage] =
        [disruption, outage].map(|refusal| refusal.map(|refusal| format!("{:?}: {refusal}", refusal.reason)));
    let values = [("hands_over", handover), ("refuses", disruption), ("misses", outage)].into_iter();
    values.filter_map(|(key, text)| Some(format!("{key}.{host} = {}\n", toml_string(&text?)))).collect()
}

fn describe_step(step: &RestartStep) -> String {
    match step {
        RestartStep::Restart(host) => format!("restart {host}"),
        RestartStep::InPlace(host) => format!("restart {host} in place"),
        RestartStep::Handover(to) => format!("{} from {} to {}", to.operation, to.from, to.to),
        RestartStep::Stop(why) => format!("stop: {why}"),
    }
}
