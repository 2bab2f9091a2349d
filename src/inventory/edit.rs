//! Adds and removes nodes in the text of an inventory, preserving comments and formatting.
//!
//! `toml_edit` locates the tables. Each edit inserts or removes one range of the text, so that line endings
//! are kept and spans can be mapped back to the file. The result is not validated.

use std::net::Ipv4Addr;
use std::ops::Range;

use toml_edit::{Array, Document, Value};

use super::file::Inventory;
use crate::base::span::line_of;

/// Formats a `[[node]]` table.
pub fn node_block(name: &str, address: Ipv4Addr, roles: &[String]) -> String {
    let mut block = format!("[[node]]\nname    = {}\naddress = \"{address}\"\n", Value::from(name));
    if !roles.is_empty() {
        block.push_str(&format!("roles   = {}\n", roles.iter().collect::<Array>()));
    }
    block
}

impl Inventory {
    /// Returns the text with `block` inserted after the last node, or `None` if the nodes are not written as
    /// `[[node]]` tables.
    pub fn with_node(&self, block: &str) -> Option<String> {
        let last = self.node_span(self.node.len().checked_sub(1)?)?;
        let (before, after) = self.source().text.split_at(last.end);
        let newline = if before.ends_with('\n') { "" } else { "\n" };
        Some(format!("{before}{newline}\n{block}{after}"))
    }

    /// Returns the text without the table of node `name`. Comments above the table are kept, because they may
    /// apply to other nodes too.
    pub fn without_node(&self, name: &str) -> Option<String> {
        let lines = self.node_span(self.node.iter().position(|node| *node.name == *name)?)?;
        let (before, rest) = (&self.source().text[..lines.start], &self.source().text[lines.end..]);
        let after = rest.trim_start_matches(['\r', '\n']);
        // Do not leave blank lines at the end of the file.
        let before = if after.is_empty() { before.trim_end_matches(['\r', '\n']) } else { before };
        let newline = if after.is_empty() { "\n" } else { "" };
        Some(format!("{before}{newline}{after}"))
    }

    /// Returns the span of a node's table in whole lines, including the header.
    fn node_span(&self, index: usize) -> Option<Range<usize>> {
        let text = &self.source().text;
        let document = Document::parse(text.as_str()).ok()?;
        let table = document.get("node")?.as_array_of_tables()?.get(index)?;
        let header = table.span()?;
        let start = text[..header.start].trim_end_matches([' ', '\t']).len();
        let values = table.get_values().into_iter().filter_map(|(_, value)| value.span());
        let last = values.map(|span| span.end).max().unwrap_or(header.end);
        Some(start..line_of(text, last).end)
    }
}

#[cfg(test)]
mod tests {
    use crate::inventory::{Inventory, parse};

    use super::*;

    const FILE: &str = "# mine
[cluster]
name = \"cold\"   # as ever

[network]
subnet = \"192.168.15.0/24\"

# the rack
[[node]]
name = \"node1\"
address = \"192.168.15.101\"

[[node]] # the spare one
name = \"node2\"
address = \"192.168.15.102\" # upstairs
roles = [
    \"-etcd\", # no vote
]


# in the cellar
[[node]]
address = \"192.168.15.103\"
name = \"node3\"

[truenas]
address = \"192.168.15.50\"

[vip]
database = \"192.168.15.200\"

[postgres]
";

    fn read(text: &str) -> Inventory {
        let text = text.replace("[truenas]", "[truenas]\netcd_members = 1");
        parse("cluster.toml", text.as_bytes()).unwrap()
    }

    #[test]
    fn removing_a_node_preserves_other_text() {
        let without = |name: &str| {
            let text = read(FILE).without_node(name).unwrap();
            text.replace("[truenas]\netcd_members = 1", "[truenas]")
        };
        let cut = |from: &str, to: &str| {
            let (start, end) = (FILE.find(from).unwrap(), FILE.find(to).unwrap());
            format!("{}{}", &FILE[..start], &FILE[end..])
        };
        assert_eq!(without("node1"), cut("[[node]]\nname = \"node1\"", "[[node]] # the spare"));
        assert_eq!(without("node2"), cut("[[node]] # the spare", "# in the cellar"));
        assert_eq!(without("node3"), cut("[[node]]\naddress", "[truenas]"));
        assert!(read(FILE).without_node("node9").is_none());
    }

    #[test]
    fn new_node_is_added_after_the_last() {
        let block = node_block("node4", "192.168.15.104".parse().unwrap(), &["-etcd".to_owned()]);
        let text = read(FILE).with_node(&block).unwrap();
        let added = "\n[[node]]\nname    = \"node4\"\naddress = \"192.168.15.104\"\nroles   = [\"-etcd\"]\n";
        assert_eq!(text.replace(added, ""), read(FILE).source().text);
        let hosts = parse("cluster.toml", text.as_bytes()).unwrap().hosts();
        assert_eq!((hosts[3].name.as_str(), hosts[3].has("etcd")), ("node4", false));
        // Removing the node restores the original text.
        assert_eq!(
            parse("c", text.as_bytes()).unwrap().without_node("node4").unwrap(),
            read(FILE).source().text
        );
        // In this inventory, the node is the last table and the file has no final newline.
        let plain = "[network]\nsubnet = \"10.0.0.0/24\"\n[cluster]\nname = \"a\"\nha = false\n[[node]]\nname = \"n1\"\naddress = \"10.0.0.1\"";
        let one = parse("c", plain.as_bytes()).unwrap();
        let two = one.with_node(&node_block("n2", "10.0.0.2".parse().unwrap(), &[])).unwrap();
        assert_eq!(parse("c", two.as_bytes()).unwrap().without_node("n2").unwrap(), format!("{plain}\n"));
    }

    #[test]
    fn inline_node_arrays_are_not_edited() {
        let text = "cluster = { name = \"a\", ha = false }\nnetwork = { subnet = \"10.0.0.0/24\" }\nnode = [{ name = \"n1\", address = \"10.0.0.1\" }]\n";
        let inventory = parse("c", text.as_bytes()).unwrap();
        assert!(inventory.without_node("n1").is_none() && inventory.with_node("x").is_none());
    }
}
