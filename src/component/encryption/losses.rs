//! The dependency of encrypted nodes on their Tang server or TPM, for `explain faults`.

use super::TABLE;
use crate::base::url::UrlParts;
use crate::inventory::Inventory;
use crate::report::faults::LossOutcome;

/// Returns the address of the Tang server, and the name of the node that has this address.
fn tang_server(inventory: &Inventory) -> Option<(&str, Option<String>)> {
    let url = inventory.setting("encryption.tang")?.as_str()?;
    let address = UrlParts::split(url)?.host;
    let node = inventory.hosts().into_iter().find(|host| host.address.to_string() == address);
    Some((address, node.map(|host| host.name)))
}

fn outcome(inventory: &Inventory, description: String) -> Option<LossOutcome> {
    inventory.has_built_in(TABLE).then_some(LossOutcome { component: TABLE, description })
}

pub(crate) fn single_loss(inventory: &Inventory) -> Option<LossOutcome> {
    let needed = match tang_server(inventory) {
        Some((_, Some(node))) => format!("the Tang server on {node}"),
        Some((address, None)) => format!("the Tang server {address}"),
        None => "its TPM".to_owned(),
    };
    outcome(inventory, format!("to start again, a node needs {needed} or the recovery key"))
}

pub(crate) fn outcomes_without(inventory: &Inventory, lost: &[&str]) -> Vec<LossOutcome> {
    let node = tang_server(inventory).and_then(|(_, node)| node).filter(|node| lost.contains(&node.as_str()));
    let description = node.map_or_else(
        || "nothing changes".to_owned(),
        |node| format!("a node that restarts stays locked until Tang on {node} returns"),
    );
    outcome(inventory, description).into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_the_node_of_the_tang_server() {
        let table = format!(
            "[encryption]\nhosts = [\"node1\"]\ndevices = {{ node1 = \"/dev/sdb\" }}\n\
             tang = \"http://192.168.15.50:7500\"\nthumbprint = \"{}\"",
            "A".repeat(43)
        );
        let text =
            include_str!("../../../inventories/lab.toml").replace("[encryption]\nenabled = false", &table);
        let inventory = crate::inventory::parse("lab.toml", text.as_bytes()).unwrap();
        assert!(single_loss(&inventory).unwrap().description.contains("the Tang server on nas"));
        assert!(outcomes_without(&inventory, &["nas"])[0].description.contains("stays locked"));
        assert_eq!(outcomes_without(&inventory, &["node1"])[0].description, "nothing changes");
    }
}
