//! Rules for the inventory as a whole: its schema version, and that it has nodes.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;

pub(crate) fn no_nodes(inventory: &Inventory) -> Vec<Problem> {
    if !inventory.node.is_empty() || inventory.is_written("node") {
        return Vec::new();
    }
    let message = "the inventory has no [[node]]; a cluster requires at least one";
    let help = "add [[node]] with name = \"node1\" and address = \"192.168.15.101\"";
    vec![inventory.problem("HAC-E014", "node", message).help(help)]
}

/// The version of the inventory format that this program reads.
const SCHEMA: u32 = 1;

pub(crate) fn schema_version(inventory: &Inventory) -> Vec<Problem> {
    let schema = inventory.cluster.schema;
    if schema == SCHEMA {
        return Vec::new();
    }
    let message = format!("`cluster.schema` is {schema}; this version of hacluster supports schema {SCHEMA}");
    let help = if schema > SCHEMA {
        "use a newer hacluster".into()
    } else {
        Hint::set("write", "schema", "1").then(", or remove the line")
    };
    vec![inventory.problem("HAC-E016", "cluster.schema", message).help(help)]
}
