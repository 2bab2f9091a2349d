//! The `[firewall]` table.

use super::table::table;
use super::value::Switch;
use super::value::address::Cidr;
use super::value::choice::choice;
use super::value::text::{Name, Word};

choice! {
    /// The transport protocol of a port.
    Transport: "\"tcp\" or \"udp\"" { Tcp = "tcp", Udp = "udp" }
}

choice! {
    /// The machines of the nodes' subnets that the firewall treats as the LAN.
    LanScope: "\"subnet\" or \"nodes\"" { Subnet = "subnet", Nodes = "nodes" }
}

table! {
    /// `[firewall]`: the ports of hacluster's services admit only their clients, also without this table.
    Firewall {
        /// filter incoming traffic; true even without the table
        enabled: Switch;
        /// also drop traffic to ports that hacluster does not manage; true if the table is present
        drop_other_ports: bool = false;
        /// networks that may connect over SSH; any by default, to avoid locking you out
        ssh_from: Vec<Cidr>;
        /// networks that may reach dashboards and administrative APIs; by default `ssh_from` unless that is any, otherwise a private LAN
        admin_from: Option<Vec<Cidr>>;
        /// machines that count as the LAN: the whole "subnet", or only the "nodes", which is the default in a public subnet
        lan: LanScope = LanScope::Subnet;
        /// networks that may reach every port, such as a management VPN
        trust: Vec<Cidr>;
        /// additional ports to open
        allow: Vec<FirewallAllow>;
        /// ports of managed services to close to the rest of the LAN
        restrict: Vec<FirewallRestrict>;
    }
}

table! {
    /// `[[firewall.allow]]`: a port of a service that hacluster does not manage.
    FirewallAllow {
        /// port to open
        port: u16;
        /// transport protocol; "tcp" by default
        protocol: Transport = Transport::Tcp;
        /// source network to allow; any by default
        from: Option<Cidr>;
        /// nodes on which to open the port; all by default
        hosts: Vec<Name>;
    }
}

table! {
    /// `[[firewall.restrict]]`: the only clients of a managed port, besides the nodes of its own service.
    FirewallRestrict {
        /// port of a managed service
        port: u16;
        /// nodes that may connect, by name, "@role" or "@tag"
        nodes: Vec<Word>;
        /// networks that may connect
        networks: Vec<Cidr>;
    }
}
