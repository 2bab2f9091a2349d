//! Generation of the commented inventory that `hacluster init` writes.

mod services;

use std::net::Ipv4Addr;

pub use self::services::{COMPONENTS, Receiver, Services};
use super::edit::node_block;
use super::file::Inventory;
use super::layout::format_inventory;
use super::load::parse;
use super::value::address::Cidr;
use super::value::major::Major;
use crate::base::problem::Problems;
use crate::inventory::product::postgres::existing::ExistingSettings;

/// A node of the new cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Machine {
    pub name: String,
    pub address: Ipv4Addr,
    /// The name by which `ssh` reaches the node. Its address is then unknown until it has been probed.
    pub alias: Option<String>,
    /// The port of its sshd, if that is not 22.
    pub port: Option<u16>,
    /// The node's place in the overlay, if the machines share no subnet.
    pub overlay: Option<OverlaySeat>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OverlaySeat {
    pub address: Ipv4Addr,
    pub site: usize,
}

impl Machine {
    pub fn new(name: impl Into<String>, address: Ipv4Addr) -> Self {
        Self { name: name.into(), address, alias: None, port: None, overlay: None }
    }

    /// Describes the node at a destination of `ssh`.
    pub fn at(name: &str, destination: &str) -> Self {
        destination.parse().map_or_else(
            |_| Self { alias: Some(destination.to_owned()), ..Self::new(name, Ipv4Addr::UNSPECIFIED) },
            |address| Self::new(name, address),
        )
    }

    pub fn destination(&self) -> String {
        self.alias.clone().unwrap_or_else(|| self.address.to_string())
    }

    fn login_lines(&self) -> String {
        let is_separate = self.alias.is_some() || self.overlay.is_some();
        let host = is_separate.then(|| format!("ssh_host = {}\n", quoted(&self.destination())));
        host.into_iter().chain(self.port.map(|port| format!("port = {port}\n"))).collect()
    }

    fn block(&self, roles: &[String]) -> String {
        let address = self.overlay.as_ref().map_or(self.address, |seat| seat.address);
        let site = self.overlay.as_ref().map_or_default(|seat| format!("site = \"site{}\"\n", seat.site));
        node_block(&self.name, address, roles) + &self.login_lines() + &site
    }
}

/// The values from which a new inventory is generated.
#[derive(Debug, Clone)]
pub struct InventoryDraft {
    pub cluster: String,
    /// The SSH user on all nodes.
    pub user: Option<String>,
    pub ssh_config: Option<String>,
    pub subnet: Cidr,
    pub gateway: Option<Ipv4Addr>,
    pub machines: Vec<Machine>,
    /// A node that has an etcd vote but stores no data.
    pub witness: Option<Machine>,
    pub nas: Option<Machine>,
    /// The TrueNAS system on which hacluster creates `nas`.
    pub truenas: Option<Ipv4Addr>,
    /// Unused addresses for the VIPs.
    pub free_addresses: Vec<Ipv4Addr>,
    pub services: Services,
    /// Whether a node serves something that a firewall would shut off.
    pub has_other_services: bool,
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

    /// Returns an inventory with only the settings needed to connect to the nodes.
    pub fn connection_inventory(&self) -> Result<Inventory, Problems> {
        let head =
            format!("[cluster]\nname = \"new\"\nha = false\n[network]\nsubnet = \"{}\"\n", self.subnet);
        let block = |(machine, number): (&Machine, u32)| {
            let placeholder = Ipv4Addr::from_bits(Ipv4Addr::new(198, 18, 0, 0).to_bits() + number);
            let address = if machine.alias.is_some() { placeholder } else { machine.address };
            Machine { address, ..machine.clone() }.block(&[])
        };
        let nodes: String = self.all().zip(1..).map(block).collect();
        let text =
            head + &self.ssh_table() + &nodes + "[etcd]\nenabled = false\n[postgres]\nenabled = false\n";
        parse("the machines", text.as_bytes())
    }

    fn ssh_table(&self) -> String {
        let user = self.user.as_ref().filter(|user| *user != "root" || self.ssh_config.is_some());
        let keys = [("user", user), ("config", self.ssh_config.as_ref())];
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
        let entrance =
            self.vips().find(|(key, _)| ["edge", "ingress"].contains(key)).map(|(_, address)| address);
        let tables = [
            self.endpoints(),
            self.postgres(),
            self.protection(),
            self.services.text(entrance, self.has_overlay()),
            self.firewall(),
        ];
        format_inventory(&(text + &tables.concat()))
    }

    pub fn has_overlay(&self) -> bool {
        self.all().any(|machine| machine.overlay.is_some())
    }

    /// Returns the keys of `[vip]` with their addresses. A single node needs one only for the ingress.
    pub fn vips(&self) -> impl Iterator<Item = (&'static str, Ipv4Addr)> {
        let keys = ["database"].into_iter().chain(self.services.vip_keys());
        keys.filter(|key| self.all().count() > 1 || *key == "ingress")
            .zip(self.free_addresses.iter().copied())
    }

    fn endpoints(&self) -> String {
        let vips: String = self.vips().map(|(key, address)| format!("{key} = \"{address}\"\n")).collect();
        if !vips.is_empty() {
            format!(
                "\n# Clients connect to these virtual IPs, which move to a healthy node. Keep them outside\n# your router's DHCP range.\n[vip]\n{vips}"
            )
        } else if self.has_overlay() {
            let aliased = self.all().filter(|machine| machine.alias.is_some());
            let endpoints: String =
                aliased.map(|one| format!("endpoints.{} = \"{}\"\n", one.name, one.address)).collect();
            format!(
                "\n# Connects the nodes over UDP port 51820.\n[wireguard]\n{endpoints}\n\
                 # Applications connect to their own node, which forwards to the primary.\n[haproxy]\nlocal = true\n"
            )
        } else if self.all().count() > 1 {
            "\n# Without a VIP, applications connect to HAProxy, which forwards to the primary.\n[haproxy]\n"
                .to_owned()
        } else {
            String::new()
        }
    }

    /// Returns the backups and the pooler. Both would disturb an existing installation before it is adopted.
    fn protection(&self) -> String {
        let pooler = match self.machines.len() + usize::from(self.nas.is_some()) {
            // The pooler needs a VIP or HAProxy, which a single node lacks.
            1 => String::new(),
            ..=4 => "\n[pgbouncer]\n".to_owned(),
            members => {
                format!("\n[pgbouncer]\ndefault_pool_size = {} # on each node\n", (80 / members).max(1))
            }
        };
        match self.nas.as_ref().or(self.machines.last()).filter(|_| self.found.is_none()) {
            Some(Machine { name, .. }) => format!(
                "{pooler}\n# Daily backups, with a weekly restore test. For an off-site copy, see `hacluster explain backup.offsite`.\n\
                 [backup]\nhost = {}\n",
                quoted(name)
            ),
            None => "\n# Enable the backups after `adopt`, because that restarts PostgreSQL.\n[backup]\nenabled = false\n".to_owned(),
        }
    }

    /// Returns whether the firewall closes the ports that hacluster does not manage.
    pub fn drops_other_ports(&self) -> bool {
        self.has_public_address || !(self.has_other_services || self.found.is_some())
    }

    fn firewall(&self) -> String {
        let keys = if !self.drops_other_ports() {
            "drop_other_ports = false # the nodes run other services: list them in [[firewall.allow]], then remove this line\n"
        } else if self.has_public_address {
            "admin_from = [] # networks that may reach dashboards and APIs\n"
        } else {
            ""
        };
        format!("\n# `hacluster explain ports` shows who can reach each port.\n[firewall]\n{keys}")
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
        // So do links between sites.
        let preset = if self.all().count() == 2 || self.has_overlay() {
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
            text.push_str(&format!("\n{comment}{}", machine.block(&roles)));
        }
        if let Some(witness) = &self.witness {
            let block = witness.block(&WITNESS_ROLES.map(str::to_owned));
            text.push_str(&format!("\n# Witness: has an etcd vote but stores no data.\n{block}"));
        }
        if let Some(nas) = &self.nas {
            let votes = if even { 1 } else { 2 };
            text.push_str(&format!(
                "\n[truenas]\nname         = \"{}\"\naddress      = \"{}\"\netcd_members = {votes}\n",
                nas.name, nas.address
            ));
            text.push_str(&nas.login_lines());
            text.extend(self.truenas.map(|host| {
                format!("runs_on = \"{host}\"\ndataset = \"/mnt/tank/hacluster\" # on your pool\nsnapshot_retention_days = 7\n\
                     \n# Lets the NAS serve alone if the nodes fail minutes apart.\n[etcd]\nlast_man_standing = true\n")
            }));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn draft(nodes: usize, witness: bool, nas: bool) -> InventoryDraft {
        let machine = |name: &str, last: u8| Machine::new(name, Ipv4Addr::new(192, 168, 15, last));
        let node = |at: usize| machine(&format!("node{at}"), 100 + u8::try_from(at).unwrap());
        InventoryDraft {
            cluster: "cold".to_owned(),
            user: Some("admin".to_owned()),
            ssh_config: None,
            subnet: Cidr::new(Ipv4Addr::new(192, 168, 15, 0), 24),
            gateway: Some(Ipv4Addr::new(192, 168, 15, 1)),
            machines: (1..=nodes).map(node).collect(),
            witness: witness.then(|| machine("witness", 13)),
            nas: nas.then(|| machine("nas", 50)),
            truenas: None,
            free_addresses: (200..205).map(|last| Ipv4Addr::new(192, 168, 15, last)).collect(),
            services: Services::default(),
            has_other_services: false,
            has_public_address: false,
            postgres: 17,
            recipient: None,
            recovery_recipient: None,
            found: None,
        }
    }

    /// Checks that `apply` would accept the inventory, and that it warns only of the missing off-site copy.
    fn assert_ready(draft: &InventoryDraft) -> Inventory {
        let read = draft.read().unwrap_or_else(|problems| panic!("{}\n{problems}", draft.text()));
        let problems = read
            .warnings()
            .iter()
            .chain(read.open_choices())
            .filter(|problem| !["HAC-W101", "HAC-W241"].contains(&problem.code));
        assert_eq!(problems.map(ToString::to_string).collect::<Vec<_>>(), [""; 0], "{}", draft.text());
        assert!(read.has_built_in("backup") && read.has_built_in("pgbouncer") == read.cluster.ha);
        read
    }

    fn with(components: &str, draft: InventoryDraft) -> InventoryDraft {
        let mut services = Services::with(&components.split(',').map(str::to_owned).collect::<Vec<_>>());
        services.hostname = services.needs_hostname().then(|| "app.example.org".to_owned());
        services.receiver = Some(Receiver::Url("ntfy"));
        InventoryDraft { services, ..draft }
    }

    #[test]
    fn each_component_comes_with_what_it_needs() {
        for component in COMPONENTS {
            let draft = with(component, draft(3, false, false));
            assert!(draft.text().contains(&format!("[{component}]")), "{}", draft.text());
            assert_ready(&draft);
        }
    }

    #[test]
    fn a_cluster_with_truenas_and_kubernetes_is_complete() {
        let nas = InventoryDraft { truenas: Some(Ipv4Addr::new(192, 168, 15, 49)), ..draft(3, false, true) };
        let read = assert_ready(&with("k3s,redis,timescaledb,cloudflare,dns", nas));
        assert!(read.metallb.enabled.on() && read.vip.ingress.is_some() && read.truenas.runs_on.is_some());
        assert_eq!(read.votes().total(), 5);
    }

    #[test]
    fn nodes_in_different_subnets_get_an_overlay() {
        let subnet = Cidr::new(Ipv4Addr::new(10, 90, 0, 0), 24);
        let mut sites =
            InventoryDraft { subnet, gateway: None, free_addresses: Vec::new(), ..draft(3, false, false) };
        for (machine, site) in sites.machines.iter_mut().zip(1..) {
            machine.address = Ipv4Addr::new(203, 0, 113, 64 * site + 1);
            machine.overlay =
                Some(OverlaySeat { address: Ipv4Addr::new(10, 90, 0, site), site: site.into() });
        }
        let read = assert_ready(&with("edge", sites));
        assert!(read.has_built_in("wireguard") && read.has_built_in("haproxy"));
        assert_eq!(read.enabled_tables("app")[0].values["local_database"], true);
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
            assert_ready(&draft);
        }
    }

    #[test]
    fn public_nodes_get_a_firewall_that_needs_no_warning() {
        let subnet = Cidr::new(Ipv4Addr::new(203, 0, 113, 0), 24);
        let mut draft = InventoryDraft {
            subnet,
            gateway: None,
            free_addresses: Vec::new(),
            has_public_address: true,
            ..draft(3, false, false)
        };
        for machine in &mut draft.machines {
            machine.address = Ipv4Addr::new(203, 0, 113, machine.address.octets()[3]);
        }
        let read = assert_ready(&draft);
        assert!(read.firewall.drop_other_ports && read.admin_sources().is_empty());
    }

    #[test]
    fn generates_a_commented_inventory() {
        let text = InventoryDraft { postgres: 15, ..draft(2, true, false) }.text();
        insta::assert_snapshot!(text[text.find("# Witness").unwrap()..], @r#"
        # Witness: has an etcd vote but stores no data.
        [[node]]
        name    = "witness"
        address = "192.168.15.13"
        roles   = ["-postgres", "-patroni", "-keepalived"]

        # Clients connect to these virtual IPs, which move to a healthy node. Keep them outside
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

        [pgbouncer]

        # Daily backups, with a weekly restore test. For an off-site copy, see `hacluster explain backup.offsite`.
        [backup]
        host = "node2"

        # `hacluster explain ports` shows who can reach each port.
        [firewall]
        "#);
    }
}
