//! Draws the topology of a cluster in DOT, Mermaid or SVG format: its nodes with their roles, and the
//! VIPs, replication and quorums that connect them.

use std::fmt::Write as _;

use minijinja::Error;
use serde::Serialize;

use super::diagram::STYLE;
use super::markup::render_markup;

const TEMPLATE: &str = include_str!("markup/topology.svg");
/// The number of roles per line in a DOT or Mermaid label.
const ROLES_PER_LINE: usize = 3;

/// A site, or `None` for the nodes without one, with its nodes and their indexes.
type SiteNodes<'a> = (Option<&'a str>, Vec<(usize, &'a TopologyNode)>);

/// All text in a topology consists of validated names and addresses, so DOT and Mermaid need no escaping.
#[derive(Debug, Serialize)]
pub struct Topology {
    pub cluster: String,
    /// The nodes, with those of one site next to each other.
    pub nodes: Vec<TopologyNode>,
    pub links: Vec<TopologyLink>,
}

#[derive(Debug, Serialize)]
pub struct TopologyNode {
    pub name: String,
    pub address: String,
    pub site: Option<String>,
    pub roles: Vec<&'static str>,
}

/// Something that several nodes share, such as a VIP or a replicated database.
#[derive(Debug, Serialize)]
pub struct TopologyLink {
    /// `vip`, `replication`, `quorum` or `backup`.
    pub kind: &'static str,
    pub title: String,
    pub detail: String,
    pub members: Vec<LinkMember>,
}

#[derive(Debug, Serialize)]
pub struct LinkMember {
    pub node: String,
    /// The node's part in the link, such as `2 votes`.
    pub part: String,
}

impl TopologyNode {
    fn label_lines(&self) -> Vec<String> {
        let roles = self.roles.chunks(ROLES_PER_LINE).map(|roles| roles.join(", "));
        [self.name.clone(), self.address.clone()].into_iter().chain(roles).collect()
    }
}

impl Topology {
    fn sites(&self) -> Vec<SiteNodes<'_>> {
        let nodes: Vec<_> = self.nodes.iter().enumerate().collect();
        let sites = nodes.chunk_by(|(_, one), (_, other)| one.site == other.site);
        sites.map(|nodes| (nodes[0].1.site.as_deref(), nodes.to_vec())).collect()
    }

    /// Returns the index and part of each member of `link`.
    fn members<'a>(&'a self, link: &'a TopologyLink) -> impl Iterator<Item = (usize, &'a str)> {
        self.nodes.iter().enumerate().filter_map(|(at, node)| {
            let member = link.members.iter().find(|member| member.node == node.name)?;
            Some((at, member.part.as_str()))
        })
    }

    pub fn dot(&self) -> String {
        let mut text = "graph {\n    node [ shape=box ]\n".to_owned();
        for (number, (site, nodes)) in self.sites().into_iter().enumerate() {
            let indent = if site.is_some() { "        " } else { "    " };
            let node = |(at, node): &(usize, &TopologyNode)| {
                format!("{indent}n{at} [ label={:?} ]\n", node.label_lines().join("\n"))
            };
            let nodes: String = nodes.iter().map(node).collect();
            let _ = match site {
                Some(site) => {
                    writeln!(
                        text,
                        "    subgraph cluster_{number} {{\n        label=\"site {site}\"\n{nodes}    }}"
                    )
                }
                None => write!(text, "{nodes}"),
            };
        }
        for (number, link) in self.links.iter().enumerate() {
            let _ =
                writeln!(text, "    l{number} [ label=\"{}\\n{}\", shape=ellipse ]", link.title, link.detail);
            for (at, part) in self.members(link) {
                let _ = match link.kind {
                    "vip" => writeln!(text, "    l{number} -- n{at} [ label={part:?}, style=dashed ]"),
                    _ => writeln!(text, "    n{at} -- l{number} [ label={part:?} ]"),
                };
            }
        }
        text + "}\n"
    }

    pub fn mermaid(&self) -> String {
        let mut text = "flowchart TB\n".to_owned();
        for (number, (site, nodes)) in self.sites().into_iter().enumerate() {
            let indent = if site.is_some() { "    " } else { "  " };
            let node = |(at, node): &(usize, &TopologyNode)| {
                format!("{indent}n{at}[\"{}\"]\n", node.label_lines().join("<br>"))
            };
            let nodes: String = nodes.iter().map(node).collect();
            let _ = match site {
                Some(site) => writeln!(text, "  subgraph s{number}[\"site {site}\"]\n{nodes}  end"),
                None => write!(text, "{nodes}"),
            };
        }
        for (number, link) in self.links.iter().enumerate() {
            let _ = writeln!(text, "  l{number}([\"{}<br>{}\"])", link.title, link.detail);
            for (at, part) in self.members(link) {
                let _ = match link.kind {
                    "vip" => writeln!(text, "  l{number} -.-|\"{part}\"| n{at}"),
                    _ => writeln!(text, "  n{at} ---|\"{part}\"| l{number}"),
                };
            }
        }
        text
    }

    /// Renders a standalone SVG file with one column per node and one row per link.
    pub fn svg(&self) -> Result<String, Error> {
        let site = |(name, nodes): SiteNodes<'_>| Some((name?.to_owned(), nodes[0].0, nodes.len()));
        let name_lengths = self.nodes.iter().flat_map(|node| {
            node.roles
                .iter()
                .map(|role| role.len())
                .chain([node.name.len()])
                .chain(node.site.as_ref().map(|site| site.len() + 5))
        });
        let picture = Picture {
            topology: self,
            style: STYLE,
            sites: self.sites().into_iter().filter_map(site).collect(),
            members: self.links.iter().map(|link| self.members(link).collect()).collect(),
            longest_name: name_lengths.max().unwrap_or_default(),
            most_roles: self.nodes.iter().map(|node| node.roles.len()).max().unwrap_or_default(),
        };
        render_markup(TEMPLATE, &picture)
    }
}

#[derive(Serialize)]
struct Picture<'a> {
    topology: &'a Topology,
    style: &'static str,
    /// The name, first column and number of columns of each site.
    sites: Vec<(String, usize, usize)>,
    /// For each link, the column and part of each member.
    members: Vec<Vec<(usize, &'a str)>>,
    longest_name: usize,
    most_roles: usize,
}
