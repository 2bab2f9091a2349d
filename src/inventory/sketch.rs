//! Owns the text of a first inventory, with a word on what may be changed. Must not know how
//! its values were found, nor write files.

use std::net::Ipv4Addr;

use super::address::Cidr;
use super::edit::node_block;
use super::file::Inventory;
use super::found::Found;
use super::layout::laid_out;
use super::load::parse;
use super::major::Major;
use super::reader::Places;
use crate::problem::Problems;

/// A member of the cluster to be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Machine {
    pub name: String,
    pub address: Ipv4Addr,
}

/// What a first inventory says.
#[derive(Debug, Clone)]
pub struct Sketch {
    pub cluster: String,
    /// The account on all machines.
    pub user: String,
    pub subnet: Cidr,
    pub gateway: Option<Ipv4Addr>,
    pub machines: Vec<Machine>,
    /// It has a vote and no data.
    pub witness: Option<Machine>,
    pub nas: Option<Machine>,
    /// The address that follows the database.
    pub vip: Option<Ipv4Addr>,
    /// What the machines' own packages have.
    pub postgres: u32,
    /// Public key that may read the secrets, which are then kept encrypted.
    pub recipient: Option<String>,
    /// A second public key, whose private key is stored away from this machine.
    pub recovery_recipient: Option<String>,
    /// What runs there already.
    pub found: Option<Found>,
}

/// What a machine without data does without.
const WITNESS: [&str; 3] = ["-postgres", "-patroni", "-keepalived"];

fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

impl Sketch {
    /// All of them, in the order of the file.
    pub fn all(&self) -> impl Iterator<Item = &Machine> {
        self.machines.iter().chain(&self.witness).chain(&self.nas)
    }

    /// As it will be read.
    pub fn read(&self) -> Result<Inventory, Problems> {
        parse("the new file", self.text().as_bytes())
    }

    /// Only the ways to the machines. No place of a file stands behind its values.
    pub fn ways(&self) -> Result<Inventory, Problems> {
        let head =
            format!("[cluster]\nname = \"new\"\nha = false\n[network]\nsubnet = \"{}\"\n", self.subnet);
        let ssh = format!("[ssh]\nuser = {}\n", quoted(&self.user));
        let nodes: String =
            self.all().map(|machine| node_block(&machine.name, machine.address, &[])).collect();
        let text = head + &ssh + &nodes + "[etcd]\nenabled = false\n[postgres]\nenabled = false\n";
        Ok(Inventory { places: Places::default(), ..parse("the machines", text.as_bytes())? })
    }

    pub fn text(&self) -> String {
        let alone = self.all().count() == 1;
        let mut text = format!(
            "# One file for the whole cluster. `hacluster explain TABLE` lists what a table may have.\n\n\
             [cluster]\nname = {}\n",
            quoted(&self.cluster)
        );
        if alone {
            text.push_str("ha = false # one machine alone: nothing takes over\n");
        }
        text.push_str(&format!("\n[network]\nsubnet = \"{}\"\n", self.subnet));
        if let Some(gateway) = self.gateway {
            text.push_str(&format!("gateway = \"{gateway}\"\n"));
        }
        if self.user != "root" {
            text.push_str(&format!("\n[ssh]\nuser = {}\n", quoted(&self.user)));
        }
        text.push_str(&self.secrets());
        text.push_str(&self.members());
        if let Some(vip) = self.vip.filter(|_| !alone) {
            text.push_str(&format!(
                "\n# Applications connect here: it is always on the machine that leads. Keep it out of\n\
                 # the addresses that your router hands out (DHCP).\n[vip]\ndatabase = \"{vip}\"\n"
            ));
        }
        laid_out(&(text + &self.postgres()))
    }

    fn secrets(&self) -> String {
        let Some(own) = self.recipient.as_deref().map(quoted) else { return String::new() };
        let (comment, list) = match self.recovery_recipient.as_deref().map(quoted) {
            Some(recovery) => ("Your key and the recovery key", format!("\n  {own},\n  {recovery},\n")),
            None => ("Only this key", own),
        };
        format!(
            "\n# {comment} can decrypt secrets.age, so that file may go into git.\n[secrets]\nrecipients = [{list}]\n"
        )
    }

    fn postgres(&self) -> String {
        let head = "\n[postgres]\npreset = \"fast\" # how soon a standby takes over: `hacluster explain postgres.preset`\n";
        if let Some(found) = &self.found {
            return format!("{head}{}", found.text());
        }
        let major = if self.postgres == *Major::default() {
            String::new()
        } else {
            format!("version = {}\n", self.postgres)
        };
        format!(
            "{head}{major}\n# An application of yours: `hacluster status --dsn` says how it connects.\n\
             [[postgres.user]]\nname = \"app\"\n\n[[postgres.database]]\nname = \"app\"\nowner = \"app\"\n"
        )
    }

    /// Their votes come to an odd number: an even one survives no more.
    fn members(&self) -> String {
        let nodes = self.machines.len() + usize::from(self.witness.is_some());
        let even = nodes.is_multiple_of(2);
        let spare = (even && nodes > 2 && self.nas.is_none()).then_some("-etcd".to_owned());
        let mut text = String::new();
        for (index, machine) in self.machines.iter().enumerate() {
            let last = index + 1 == self.machines.len();
            let roles: Vec<String> = spare.clone().into_iter().filter(|_| last).collect();
            let why =
                if roles.is_empty() { "" } else { "# No vote: an even number of them survives no more.\n" };
            text.push_str(&format!("\n{why}{}", node_block(&machine.name, machine.address, &roles)));
        }
        if let Some(witness) = &self.witness {
            let block = node_block(&witness.name, witness.address, &WITNESS.map(str::to_owned));
            text.push_str(&format!("\n# It has a vote and no data.\n{block}"));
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

    fn sketch(nodes: usize, witness: bool, nas: bool) -> Sketch {
        let machine = |name: &str, last: u8| Machine {
            name: name.to_owned(),
            address: Ipv4Addr::new(192, 168, 15, last),
        };
        let node = |at: usize| machine(&format!("node{at}"), 100 + u8::try_from(at).unwrap());
        Sketch {
            cluster: "cold".to_owned(),
            user: "admin".to_owned(),
            subnet: Cidr::new(Ipv4Addr::new(192, 168, 15, 0), 24),
            gateway: Some(Ipv4Addr::new(192, 168, 15, 1)),
            machines: (1..=nodes).map(node).collect(),
            witness: witness.then(|| machine("witness", 13)),
            nas: nas.then(|| machine("nas", 50)),
            vip: Some(Ipv4Addr::new(192, 168, 15, 200)),
            postgres: 17,
            recipient: None,
            recovery_recipient: None,
            found: None,
        }
    }

    #[test]
    fn any_number_of_machines_makes_a_sound_file_with_odd_votes() {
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
            let sketch = sketch(nodes, witness, nas);
            let read = parse("cluster.toml", sketch.text().as_bytes());
            let read = read.unwrap_or_else(|problems| panic!("{}\n{problems:?}", sketch.text()));
            assert_eq!(read.votes().total(), votes, "{}", sketch.text());
            assert!(read.warnings().is_empty(), "{:?}", read.warnings());
        }
    }

    #[test]
    fn it_says_what_may_be_changed() {
        insta::assert_snapshot!(Sketch { postgres: 15, ..sketch(2, true, false) }.text(), @r#"
        # One file for the whole cluster. `hacluster explain TABLE` lists what a table may have.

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

        # It has a vote and no data.
        [[node]]
        name    = "witness"
        address = "192.168.15.13"
        roles   = ["-postgres", "-patroni", "-keepalived"]

        # Applications connect here: it is always on the machine that leads. Keep it out of
        # the addresses that your router hands out (DHCP).
        [vip]
        database = "192.168.15.200"

        [postgres]
        preset  = "fast"                  # how soon a standby takes over: `hacluster explain postgres.preset`
        version = 15

        # An application of yours: `hacluster status --dsn` says how it connects.
        [[postgres.user]]
        name = "app"

        [[postgres.database]]
        name  = "app"
        owner = "app"
        "#);
    }
}
