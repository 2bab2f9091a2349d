//! `graph --topology`, which draws the nodes and the VIPs, replication and quorums that connect them.
//!
//! The picture comes from the inventory alone, so it shows which nodes can become a primary, and not which
//! node is the primary now.

use crate::cmd::graph::args::GraphFormat;
use crate::component::patroni::losses::can_be_primary;
use crate::component::redis::config::standby_pair;
use crate::inventory::{Host, Inventory, VirtualRouter, Votes};
use crate::report::error::{Exit, Failure};
use crate::report::plan::tagged_json;
use crate::report::text::pluralize;
use crate::report::topology::{LinkMember, Topology, TopologyLink, TopologyNode};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// The roles that only prepare a node for other roles.
const SUPPORTING_ROLES: [&str; 3] = ["base", "pki", "k3s_node"];

pub(super) fn run(ui: &Ui, workspace: &Workspace, format: GraphFormat) -> Result<Exit, Failure> {
    let topology = topology(workspace);
    ui.json(&tagged_json("topology", &topology))?;
    ui.print(&match format {
        GraphFormat::Dot => topology.dot(),
        GraphFormat::Mermaid => topology.mermaid(),
        GraphFormat::Svg => topology.svg()?,
    })?;
    Ok(Exit::Clean)
}

fn topology(workspace: &Workspace) -> Topology {
    let (inventory, hosts) = (&workspace.inventory, &workspace.hosts[..]);
    let routers = workspace.virtual_routers();
    let of_role = |role: &str| Votes::counted(hosts, |host| host.has(role).into());
    let others = [
        ingress_vip(inventory, hosts),
        postgres_replication(inventory, hosts),
        redis_replication(inventory, hosts),
        quorum("etcd", &inventory.votes()),
        quorum("Kubernetes", &of_role("k3s")),
        quorum("Sentinel", &of_role("sentinel")),
        quorum("Nomad", &of_role("nomad_server")),
        backups(inventory, hosts),
    ];
    let vips = routers.iter().map(|router| vrrp_vip(inventory, hosts, router));
    let links = vips.chain(others).flatten().collect();
    Topology { cluster: workspace.name().to_owned(), nodes: nodes(inventory, hosts), links }
}

fn nodes(inventory: &Inventory, hosts: &[Host]) -> Vec<TopologyNode> {
    let site = |host: &Host| {
        let of_subnet = || Some(inventory.lan_of(host.address)?.name?.to_string());
        host.failure_domains.get("site").cloned().or_else(of_subnet)
    };
    let node = |host: &Host| TopologyNode {
        name: host.name.clone(),
        address: host.address.to_string(),
        site: site(host),
        roles: host.roles.iter().copied().filter(|role| !SUPPORTING_ROLES.contains(role)).collect(),
    };
    let sites: Vec<Option<String>> = hosts.iter().map(site).collect();
    let mut nodes: Vec<TopologyNode> = hosts.iter().map(node).collect();
    nodes.sort_by_key(|node| sites.iter().position(|site| *site == node.site));
    nodes
}

/// Returns the link of the hosts for which `part` returns a value, or `None` if there is no such host.
fn link(
    (kind, title, detail): (&'static str, &str, &str),
    hosts: &[Host],
    part: impl Fn(&Host) -> Option<&'static str>,
) -> Option<TopologyLink> {
    let member = |host: &Host| Some(LinkMember { node: host.name.clone(), part: part(host)?.to_owned() });
    let members: Vec<LinkMember> = hosts.iter().filter_map(member).collect();
    (!members.is_empty()).then(|| TopologyLink {
        kind,
        title: title.to_owned(),
        detail: detail.to_owned(),
        members,
    })
}

fn vrrp_vip(inventory: &Inventory, hosts: &[Host], router: &VirtualRouter) -> Option<TopologyLink> {
    let is_database = router.name == "database";
    let detail = if is_database { "follows the primary" } else { "Kubernetes API" };
    link(("vip", &format!("VIP {}", router.address), detail), hosts, |host| {
        let is_eligible = host.has(router.on) && (!is_database || can_be_primary(inventory, host));
        let is_on_lan = inventory.lan_of(host.address) == inventory.lan_of(router.address);
        (host.has("keepalived") && is_eligible && is_on_lan).then_some("can hold")
    })
}

fn ingress_vip(inventory: &Inventory, hosts: &[Host]) -> Option<TopologyLink> {
    let address = inventory.vip.ingress?;
    link(("vip", &format!("VIP {address}"), "ingress"), hosts, |host| {
        (host.has("metallb") && inventory.lan_of(host.address) == inventory.lan_of(address))
            .then_some("can hold")
    })
}

fn postgres_replication(inventory: &Inventory, hosts: &[Host]) -> Option<TopologyLink> {
    let mode =
        if inventory.postgres.synchronous { "synchronous replication" } else { "asynchronous replication" };
    let link = link(("replication", "PostgreSQL", mode), hosts, |host| {
        let part = if can_be_primary(inventory, host) { "can be primary" } else { "replica only" };
        host.has("patroni").then_some(part)
    });
    link.filter(|link| link.members.len() > 1)
}

/// Without Sentinel or a standby, the Redis servers are independent of each other.
fn redis_replication(inventory: &Inventory, hosts: &[Host]) -> Option<TopologyLink> {
    let has_sentinel = hosts.iter().any(|host| host.has("sentinel"));
    let is_replicated = has_sentinel || standby_pair(inventory).is_some();
    let detail = if has_sentinel { "failover by Sentinel" } else { "manual promotion" };
    link(("replication", "Redis", detail), hosts, |host| {
        (is_replicated && host.has("redis")).then_some("can be primary")
    })
}

fn quorum(title: &str, votes: &Votes) -> Option<TopologyLink> {
    let members = votes.hosts.iter();
    let members = members
        .map(|voter| LinkMember { node: voter.host.clone(), part: pluralize(voter.votes as usize, "vote") });
    (votes.total() > 1).then(|| TopologyLink {
        kind: "quorum",
        title: title.to_owned(),
        detail: format!("quorum {} of {}", votes.quorum(), votes.total()),
        members: members.collect(),
    })
}

fn backups(inventory: &Inventory, hosts: &[Host]) -> Option<TopologyLink> {
    let setting = |path: &str| inventory.setting(path).and_then(serde_json::Value::as_str);
    let repository = setting("backup.host").filter(|_| setting("backup.repository") != Some("s3"));
    let copy = if setting("backup.offsite").is_some() { ", copied to S3" } else { "" };
    let detail = format!("to {}{copy}", repository.unwrap_or("S3"));
    link(("backup", "Backups and WAL", &detail), hosts, |host| {
        host.has("backup").then_some(if repository == Some(&host.name) { "repository" } else { "source" })
    })
}
