//! Generation of the commented inventory that `hacluster init` writes.

use std::net::Ipv4Addr;

use super::edit::node_block;
use super::file::Inventory;
use super::layout::format_inventory;
use super::load::parse;
use super::reader::Spans;
use super::value::address::{Cidr, is_public};
use super::value::major::Major;
use crate::base::problem::Problems;
use crate::inventory::product::postgres::existing::ExistingSettings;

/// A node of the new cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Machine {
    pub name: String,
    pub address: Ipv4Addr,
}

/// The values from which a new inventory is generated.
#[derive(Debug, Clone)]
pub struct InventoryDraft {
    pub cluster: String,
    /// The SSH user on all nodes.
    pub user: String,
    pub ssh_config: Option<String>,
    pub subnet: Cidr,
    pub gateway: Option<Ipv4Addr>,
    pub machines: Vec<Machine>,
    /// A node that has an etcd vote but stores no data.
    pub witness: Option<Machine>,
    pub nas: Option<Machine>,
    /// The VIP that follows the PostgreSQL primary.
    pub vip: Option<Ipv4Addr>,
    /// Whether a node has a public address on any interface.
    pub has_public_address: bool,
    /// The PostgreSQL major version in the nodes' distribution packages.
    pub postgres: u32,
    /// The public key to which the secrets are encrypted. Without one, they are not encrypted.
    pub recipient: Option<String>,
    /// A second public key for the secrets, for recovery. Its private key is not stored on this machine.
    pub recovery_recipient: Option<String>,
    /// The settings of the installation that already runs on the nodes, if there is one.
    pub found: Option<ExistingSettings>,
}

/// The role changes that make a node a witness, which has an etcd vote but stores no data.
const WITNESS_ROLES: [&str; 3] = ["-postgres", "-patroni", "-keepalived"];

fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

impl InventoryDraft {
    /// Returns all nodes, in file order.
    pub fn all(&self) -> impl Iterator<Item = &Machine> {
        self.machines.iter().chain(&self.witness).chain(&self.nas)
    }

    /// Parses and validates the generated text.
    pub fn read(&self) -> Result<Inventory, Problems> {
        parse("the new file", self.text().as_bytes())
    }

    /// Returns an inventory with only the settings needed to connect to the nodes. It has no spans,
    /// because its values do not come from a file.
    pub fn connection_inventory(&self) -> Result<Inventory, Problems> {
        let head =
            format!("[cluster]\nname = \"new\"\nha = false\n[network]\nsubnet = \"{}\"\n", self.subnet);
        let ssh = self.ssh_table();
        let nodes: String =
            self.all().map(|machine| node_block(&machine.name, machine.address, &[])).collect();
        let text = head + &ssh + &nodes + "[etcd]\nenabled = false\n[postgres]\nenabled = false\n";
        Ok(Inventory { spans: Spans::default(), ..parse("the machines", text.as_bytes())? })
    }

    fn ssh_table(&self) -> String {
        let keys =
            [("user", Some(&self.user).filter(|user| *user != "root")), ("config", self.ssh_config.as_ref())];
        let lines: String = keys
            .into_iter()
            .filter_map(|(key, value)| Some(format!("{key} = {}\n", quoted(value?))))
            .collect();
        if lines.is_empty() { lines } else { format!("\n[ssh]\n{lines}") }
    }

    pub fn text(&self) -> String {
        let alone = self.all().count() == 1;
        let mut text = format!(
            "# Inventory of the whole cluster. `hacluster explain TABLE` lists the keys of a table.\n\n\
             [cluster]\nname = {}\n",
            quoted(&self.cluster)
        );
        if alone {
            text.push_str("ha = false # single node: no failover\n");
        }
        text.push_str(&format!("\n[network]\nsubnet = \"{}\"\n", self.subnet));
        if let Some(gateway) = self.gateway {
            text.push_str(&format!("gateway = \"{gateway}\"\n"));
        }
        text.push_str(&self.ssh_table());
        text.push_str(&self.secrets());
        text.push_str(&self.members());
        if let Some(vip) = self.vip.filter(|_| !alone) {
            text.push_str(&format!(
                "\n# Applications connect to this virtual IP, which follows the primary. Keep it outside\n\
                 # your router's DHCP range.\n[vip]\ndatabase = \"{vip}\"\n"
            ));
        } else if !alone {
            text.push_str("\n# Without a VIP, applications connect to HAProxy, which forwards to the primary.\n[haproxy]\n");
        }
        format_inventory(&(text + &self.firewall() + &self.postgres()))
    }

    fn firewall(&self) -> String {
        if !self.has_public_address {
            return String::new();
        }
        // An existing database may have clients in the subnet, so `validate` leaves that choice to the user.
        let lan = if is_public(self.subnet.network()) && self.found.is_none() {
            "lan = \"nodes\" # the rest of the subnet may belong to other customers\n"
        } else {
            ""
        };
        format!(
            "\n# The cluster has a public address. `hacluster explain ports` shows who can reach each port.\n\
             [firewall]\nadmin_from = [] # networks that may reach dashboards and APIs\n{lan}"
        )
    }

    fn secrets(&self) -> String {
        let Some(own) = self.recipient.as_deref().map(quoted) else { return String::new() };
        let (comment, list) = match self.recovery_recipient.as_deref().map(quoted) {
            Some(recovery) => ("Your key and the recovery key", format!("\n  {own},\n  {recovery},\n")),
            None => ("Only this key", own),
        };
        format!(
            "\n# {comment} can decrypt secrets.age, so you can commit that file.\n[secrets]\nrecipients = [{list}]\n"
        )
    }

    fn postgres(&self) -> String {
        // Two servers have no automatic failover, and the primary needs the longer timeouts to continue alone.
        let preset = if self.all().count() == 2 {
            ""
        } else {
            "preset = \"fast\" # failover speed: see `hacluster explain postgres.preset`\n"
        };
        let head = format!("\n[postgres]\n{preset}");
        if let Some(found) = &self.found {
            return format!("{head}{}", found.text());
        }
        let major = if self.postgres == *Major::default() {
            String::new()
        } else {
            format!("version = {}\n", self.postgres)
        };
        format!(
            "{head}{major}\n# Example application. `hacluster status --dsn` prints its connection string.\n\
             [[postgres.user]]\nname = \"app\"\n\n[[postgres.database]]\nname = \"app\"\nowner = \"app\"\n"
        )
    }

    /// Renders the nodes so that the number of votes is odd, because an even number adds no fault
    /// tolerance.
    fn members(&self) -> String {
        let nodes = self.machines.len() + usize::from(self.witness.is_some());
        let even = nodes.is_multiple_of(2);
        let spare = (even && nodes > 2 && self.nas.is_none()).then_some("-etcd".to_owned());
        let mut text = String::new();
        for (index, machine) in self.machines.iter().enumerate() {
            let last = index + 1 == self.machines.len();
            let roles: Vec<String> = spare.clone().into_iter().filter(|_| last).collect();
            let comment = if roles.is_empty() {
                ""
            } else {
                "# No etcd vote: an even number of votes adds no fault tolerance.\n"
            };
            text.push_str(&format!("\n{comment}{}", node_block(&machine.name, machine.address, &roles)));
        }
        if let Some(witness) = &self.witness {
            let block = node_block(&witness.name, witness.address, &WITNESS_ROLES.map(str::to_owned));
            text.push_str(&format!("\n# Witness: has an etcd vote but stores no data.\n{block}"));
        }
        if let Some(nas) = &self.nas {
            let votes = if even { 1 } else { 2 };
            text.push_str(&format!(
                "\n[truenas]\nname         = \"{}\"\naddress      = \"{}\"\netcd_members = {votes}\n",
                nas.name, nas.address
            ));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn draft(nodes: usize, witness: bool, nas: bool) -> InventoryDraft {
        let machine = |name: &str, last: u8| Machine {
            name: name.to_owned(),
            address: Ipv4Addr::new(192, 168, 15, last),
        };
        let node = |at: usize| machine(&format!("node{at}"), 100 + u8::try_from(at).unwrap());
        InventoryDraft {
            cluster: "cold".to_owned(),
            user: "admin".to_owned(),
            ssh_config: None,
            subnet: Cidr::new(Ipv4Addr::new(192, 168, 15, 0), 24),
            gateway: Some(Ipv4Addr::new(192, 168, 15, 1)),
            machines: (1..=nodes).map(node).collect(),
            witness: witness.then(|| machine("witness", 13)),
            nas: nas.then(|| machine("nas", 50)),
            vip: Some(Ipv4Addr::new(192, 168, 15, 200)),
            has_public_address: false,
            postgres: 17,
            recipient: None,
            recovery_recipient: None,
            found: None,
        }
    }

    #[test]
    fn any_node_count_gives_a_valid_inventory_with_odd_votes() {
        for (nodes, witness, nas, votes) in [
            (1, false, false, 1),
            (2, true, false, 3),
            (2, false, true, 3),
            (3, false, false, 3),
            (3, false, true, 5),
            (4, false, false, 3),
            (4, false, true, 5),
            (5, false, false, 5),
        ] {
            let draft = draft(nodes, witness, nas);
            let read = parse("cluster.toml", draft.text().as_bytes());
            let read = read.unwrap_or_else(|problems| panic!("{}\n{problems:?}", draft.text()));
            assert_eq!(read.votes().total(), votes, "{}", draft.text());
            assert_eq!(read.postgres.fast_failover, nodes >= 2, "{}", draft.text());
            assert_eq!(read.postgres.synchronous_node_count, if votes == 5 { 2 } else { 1 });
            assert!(read.warnings().is_empty(), "{:?}", read.warnings());
        }
    }

    #[test]
    fn public_nodes_get_a_firewall_that_needs_no_warning() {
        let subnet = Cidr::new(Ipv4Addr::new(203, 0, 113, 0), 24);
        let mut draft = InventoryDraft {
            subnet,
            gateway: None,
            vip: None,
            has_public_address: true,
            ..draft(3, false, false)
        };
        for machine in &mut draft.machines {
            machine.address = Ipv4Addr::new(203, 0, 113, machine.address.octets()[3]);
        }
        let read = draft.read().unwrap();
        assert!(read.firewall.enabled.on() && read.firewall.admin_sources().is_empty());
        assert!(read.warnings().is_empty(), "{:?}", read.warnings());
    }

    #[test]
    fn generates_a_commented_inventory() {
        insta::assert_snapshot!(InventoryDraft { postgres: 15, ..draft(2, true, false) }.text(), @r#"
        # Inventory of the whole cluster. `hacluster explain TABLE` lists the keys of a table.

        [cluster]
        name = "cold"

        [network]
        subnet  = "192.168.15.0/24"
        gateway = "192.168.15.1"

        [ssh]
        user = "admin"

        [[node]]
        name    = "node1"
        address = "192.168.15.101"

        [[node]]
        name    = "node2"
        address = "192.168.15.102"

        # Witness: has an etcd vote but stores no data.
        [[node]]
        name    = "witness"
        address = "192.168.15.13"
        roles   = ["-postgres", "-patroni", "-keepalived"]

        # Applications connect to this virtual IP, which follows the primary. Keep it outside
        # your router's DHCP range.
        [vip]
        database = "192.168.15.200"

        [postgres]
        preset  = "fast"                  # failover speed: see `hacluster explain postgres.preset`
        version = 15

        # Example application. `hacluster status --dsn` prints its connection string.
        [[postgres.user]]
        name = "app"

        [[postgres.database]]
        name  = "app"
        owner = "app"
        "#);
    }
}
