//! The VIP section of `status`, which shows the host that holds each VIP.

use serde::Serialize;
use serde_json::{Value, json};

use crate::facts::{Health, View};
use crate::inventory::VirtualRouter;
use crate::report::section::{Cluster, Condition, Section, Tone};

/// A VIP and the hosts that hold it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Vip {
    pub(crate) address: String,
    pub(crate) holders: Vec<String>,
    /// The peer that reached the holder, if the holder could not be probed directly.
    pub(crate) by: Option<String>,
    /// Whether the probes suffice to determine the holder.
    pub(crate) known: bool,
}

impl Vip {
    /// Finds the holders from the hosts' own addresses, or else from the Patroni that responded to
    /// a peer at the VIP.
    fn new(cluster: &Cluster<'_>, router: &VirtualRouter) -> Self {
        let (view, patroni) = (cluster.view, &cluster.view.services.patroni);
        let address = router.address.to_string();
        let holders = view.addresses.get(&address).cloned().unwrap_or_default();
        let (by, name) = match patroni.heard.get(&address).filter(|_| holders.is_empty()) {
            Some((by, own)) => {
                (Some(by.clone()), own.as_ref().and_then(|own| own["patroni"]["name"].as_str()))
            }
            None => (None, None),
        };
        let heard = name.map(|name| patroni.host(name).to_owned());
        let known = !cluster.misses("keepalived") || by.is_some();
        Self { address, holders: holders.into_iter().chain(heard).collect(), by, known }
    }

    pub(crate) fn words(&self) -> (String, Tone) {
        let by = self.by.as_ref().map(|by| format!(" (reported by {by})")).unwrap_or_default();
        let (on, tone) = match (&*self.holders, self.known) {
            ([], true) => ("no node".to_owned(), Tone::Alarm),
            ([], false) => ("an unknown node".to_owned(), Tone::Warning),
            (holders, _) => (holders.join(", "), Tone::Calm),
        };
        (format!("{} on {on}{by}", self.address), tone)
    }

    /// Returns the VIP's problems. `leader` is the host that should hold the VIP, if a specific
    /// host should.
    pub(crate) fn condition(&self, leader: Option<&str>) -> Condition {
        let (mut found, address) = (Condition::default(), &self.address);
        match (self.holders.as_slice(), leader) {
            ([], _) if self.known => found.wrong.push(format!("no node holds the VIP {address}")),
            ([], _) => found.unknown.push(format!("the holder of the VIP {address} is unknown")),
            ([one], Some(leader)) if one != leader => {
                found.wrong.push(format!("the VIP {address} is on {one}, but the primary is {leader}"));
            }
            ([_], _) => {}
            (many, _) => found.wrong.push(format!("the VIP {address} is on {} at once", many.join(" and "))),
        }
        found
    }
}

/// Returns the host that should hold the VIP, which is the healthy Patroni leader for the database
/// VIP. Any K3s server may hold the API VIP.
fn leader<'v>(router: &VirtualRouter, view: &'v View) -> Option<&'v str> {
    let patroni = &view.services.patroni;
    let host = patroni.locked().filter(|_| router.name == "database").map(|row| patroni.host(&row.name))?;
    (patroni.known(host).health == Health::Well).then_some(host)
}

pub(crate) fn section(cluster: &Cluster<'_>) -> Section {
    let mut section = Section { values: [("vip", Value::Null)].into(), ..Section::default() };
    for router in cluster.routers {
        let vip = Vip::new(cluster, router);
        let (words, tone) = vip.words();
        section.condition.extend(vip.condition(leader(router, cluster.view)));
        let (title, key) = if router.name == "database" {
            let holds = |host: &str| Value::Bool(vip.holders.iter().any(|holder| holder == host));
            let cells = cluster.hosts.iter().map(|host| (host.name.clone(), vec![holds(&host.name)]));
            (section.columns, section.cells) = (&[("VIP", "holds_vip")], cells.collect());
            ("VIP", "vip")
        } else {
            ("K3s API VIP", "kubernetes_vip")
        };
        section.lines.push((title, words, tone));
        section.values.insert(key, json!(vip));
    }
    section
}
