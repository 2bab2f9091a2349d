//! The VIP section of `status`, which shows the host that holds each VIP.

use serde::Serialize;
use serde_json::{Value, json};

use crate::base::printed_command::HACLUSTER;
use crate::facts::{Health, Needs, View};
use crate::inventory::{Host, VirtualRouter};
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

const SETTINGS: &str = "/etc/keepalived/keepalived.conf";

/// A VIP and the hosts that hold it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(crate) struct VipStatus {
    pub(crate) address: String,
    pub(crate) holders: Vec<String>,
    /// The other host that reached the VIP's holder, if the holder could not be probed directly.
    #[serde(rename = "reported_by")]
    pub(crate) by: Option<String>,
    /// Whether the probes suffice to determine which host holds the VIP.
    pub(crate) known: bool,
}

impl VipStatus {
    /// Finds the hosts that hold the VIP from their own address lists. Failing that, uses the
    /// Patroni that responded when another host queried the VIP.
    fn new(cluster: &StatusContext<'_>, router: &VirtualRouter) -> Self {
        let (view, patroni) = (cluster.view, &cluster.view.services.patroni);
        let address = router.address.to_string();
        let holders = view.addresses.get(&address).cloned().unwrap_or_default();
        let (by, name) = match patroni.peer_reports.get(&address).filter(|_| holders.is_empty()) {
            Some((by, status)) => {
                (Some(by.clone()), status.as_ref().and_then(|own| own["patroni"]["name"].as_str()))
            }
            None => (None, None),
        };
        let reported_holder = name.map(|name| patroni.host_of(name).to_owned());
        let known = !cluster.has_unreachable_host("keepalived") || by.is_some();
        Self { address, holders: holders.into_iter().chain(reported_holder).collect(), by, known }
    }

    /// Adds the VIP's summary line, findings and outage to `section`. `key` is the VIP's key in the
    /// inventory. `leader` is the host that should hold the VIP, or `None` if any host may hold it.
    pub(crate) fn add_to_section(
        &self,
        section: &mut StatusSection,
        title: &'static str,
        key: &'static str,
        leader: Option<&str>,
    ) {
        let (text, severity) = self.summary();
        section.lines.push((title, text, severity));
        let (health, message) = self.assess(leader);
        section.findings.add(health, message);
        section.outages.extend(self.is_down(leader).then_some(key));
    }

    fn summary(&self) -> (String, LineSeverity) {
        let source = self.by.as_ref().map_or_default(|by| format!(" (reported by {by})"));
        let (holder_names, tone) = match (&*self.holders, self.known) {
            ([], true) => ("no node".to_owned(), LineSeverity::Critical),
            ([], false) => ("an unknown node".to_owned(), LineSeverity::Warning),
            (holders, _) => (holders.join(", "), LineSeverity::Normal),
        };
        (format!("{} on {holder_names}{source}", self.address), tone)
    }

    /// Returns whether the VIP leads to no host, or to a host other than `leader`.
    fn is_down(&self, leader: Option<&str>) -> bool {
        match leader {
            _ if self.holders.is_empty() => self.known,
            Some(leader) => !self.holders.iter().any(|holder| holder == leader),
            None => false,
        }
    }

    /// Returns the VIP's health, with the finding to report unless the VIP is healthy.
    fn assess(&self, leader: Option<&str>) -> (Health, String) {
        let address = &self.address;
        let problem = match (self.holders.as_slice(), leader) {
            ([], _) if self.known => format!("no node holds the VIP {address}"),
            ([], _) => return (Health::Unknown, format!("the holder of the VIP {address} is unknown")),
            ([holder], Some(leader)) if holder != leader => {
                format!("the VIP {address} is on {holder}, but the primary is {leader}")
            }
            ([_], _) => return (Health::Healthy, String::new()),
            (many, _) => format!("the VIP {address} is on {} at once", many.join(" and ")),
        };
        (Health::Unhealthy, problem)
    }
}

/// Returns the host that should hold the VIP, which is the healthy Patroni leader for the database
/// VIP. Any K3s server may hold the API VIP.
fn expected_holder<'v>(router: &VirtualRouter, view: &'v View) -> Option<&'v str> {
    let patroni = &view.services.patroni;
    let host =
        patroni.lock_holder().filter(|_| router.name == "database").map(|row| patroni.host_of(&row.name))?;
    (patroni.member_health(host).health == Health::Healthy).then_some(host)
}

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let mut section = StatusSection { values: [("vip", Value::Null)].into(), ..StatusSection::default() };
    for router in cluster.routers {
        let vip = VipStatus::new(cluster, router);
        let (title, key, json_key) = if router.name == "database" {
            let holds = |host: &str| Value::Bool(vip.holders.iter().any(|holder| holder == host));
            let cells = cluster.hosts.iter().map(|host| (host.name.clone(), vec![holds(&host.name)]));
            (section.columns, section.cells) = (&[("VIP", "holds_vip")], cells.collect());
            ("VIP", "vip.database", "vip")
        } else {
            ("K3s API VIP", "vip.kubernetes", "kubernetes_vip")
        };
        vip.add_to_section(&mut section, title, key, expected_holder(router, cluster.view));
        section.values.insert(json_key, json!(vip));
    }
    section
}

pub(crate) fn add_needs(host: &Host, needs: &mut Needs) {
    if host.has("keepalived") {
        needs.contents.insert(SETTINGS.to_owned());
    }
}

/// Reports a network interface that has been renamed since keepalived was configured.
pub(crate) fn interface_problem(cluster: &StatusContext<'_>, host: &str) -> Option<String> {
    let facts = cluster.facts.get(host)?;
    let lines = facts.contents.get(SETTINGS)?.present()?.lines();
    let mut names =
        lines.filter_map(|line| line.trim().strip_prefix("interface ")?.split_whitespace().next());
    let missing =
        names.find(|name| facts.identity.interfaces.iter().all(|interface| interface.name != *name))?;
    Some(format!(
        "{host} cannot hold a VIP: its interface {missing} no longer exists; run `{HACLUSTER} apply`"
    ))
}
