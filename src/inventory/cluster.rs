//! Owns the tables about the cluster as such: its hosts, its network, the way in.
//! Must not know what is derived from them (roles, quorum, checks).

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use super::address::{AddressRange, Cidr};
use super::choice::{Period, choice};
use super::jump::JumpHost;
use super::table::table;
use super::text::{
    DnsName, HostPath, Interface, LocalPath, Name, PackageVersion, Proxy, Recipient, RoleChange, TimeZone,
    User, Word,
};
use super::value::Switch;

choice! {
    /// Which host keys are taken that no known-hosts file holds.
    HostKeys: "\"strict\" or \"accept-new\"" { Strict = "strict", AcceptNew = "accept-new" }
}

table! {
    /// `[cluster]`
    Cluster {
        /// the cluster's name; also the scope of Patroni
        name: Name;
        /// version of this file's format
        schema: u32 = 1;
        /// false for a single machine that shall not fail over
        ha: bool = true;
        /// time zone of all hosts and of PostgreSQL; each keeps its own without the line
        timezone: Option<TimeZone>;
        /// codes of warnings that you have reviewed and that are no longer shown, such as "HAC-W101"
        acknowledged_warnings: Vec<Word>;
    }
}

table! {
    /// `[network]`
    Network {
        /// the LAN that nodes and VIPs are in
        subnet: Cidr;
        /// the router
        gateway: Option<Ipv4Addr>;
        /// the interface on the LAN; found on each host when not given
        interface: Option<Interface>;
        /// through which hosts get packages, files and the images of pods; nothing else asks it
        proxy: Option<Proxy>;
        /// what the DHCP server hands out; nothing static may be in it
        dhcp_range: Option<AddressRange>;
        /// time sources; an empty list leaves those of the distribution
        ntp_servers: Vec<DnsName> = (0..4).map(|n| format!("{n}.debian.pool.ntp.org").as_str().into()).collect();
    }
}

table! {
    /// `[[site]]`
    Site {
        /// what the place is called; @NAME names its hosts
        name: Name;
        /// its LAN; hosts and VIPs with an address in it belong to the site
        subnet: Cidr;
        /// its router
        gateway: Option<Ipv4Addr>;
        /// the interface of its hosts on that LAN; found on each host when not given
        interface: Option<Interface>;
    }
}

table! {
    /// `[ssh]`
    Ssh {
        /// account to log in as; root, or one with sudo
        user: User = "root".into();
        /// port of sshd
        port: u16 = 22;
        /// private key on the control side
        key: Option<LocalPath>;
        /// file of known host keys on the control side
        known_hosts: Option<LocalPath>;
        /// hosts to pass on the way, the nearest first
        jump: Vec<JumpHost>;
        /// "accept-new" pins the key of a host that was never seen; one that changed is always refused
        host_keys: HostKeys = HostKeys::Strict;
        /// true: sshd of the hosts offers what ssh-audit's policy for their system asks for, and nothing else
        hardened: bool = false;
        /// ask the SSH agent for keys
        agent: bool = true;
        /// limit for one connection
        connect_timeout: Period = Period::seconds(10);
        /// limit for one step
        step_timeout: Period = Period::seconds(600);
        /// limit for a whole run
        run_timeout: Period = Period::seconds(7200);
    }
}

table! {
    /// `[secrets]`
    Secrets {
        /// public keys that may read the secrets; with any, they are kept encrypted
        recipients: Vec<Recipient>;
    }
}

table! {
    /// `[[node]]`
    Node {
        /// host name
        name: Name;
        /// IPv4 address on the LAN
        address: Ipv4Addr;
        /// port of sshd, where it is not that of [ssh]
        port: Option<u16>;
        /// account to log in as, where it is not that of [ssh]
        user: Option<User>;
        /// hosts to pass on the way, where they are not those of [ssh]; [] is none
        jump: Option<Vec<JumpHost>>;
        /// interface on the LAN, where it is not that of [network]
        interface: Option<Interface>;
        /// words by which tables name several hosts, with a leading @
        tags: Vec<Name>;
        /// roles to add, or with a leading - to leave out
        roles: Vec<RoleChange>;
        /// the higher, the sooner it leads at equal data; 0 never leads
        failover_priority: u8 = 100;
        /// never a synchronous standby, and therefore never promoted automatically in synchronous mode
        nosync: bool = false;
    }
}

table! {
    /// `[truenas]`
    Truenas {
        /// off without the table
        enabled: Switch;
        /// host name
        name: Name = "nas".into();
        /// IPv4 address on the LAN of a Debian machine
        address: Ipv4Addr;
        /// address of TrueNAS SCALE: hacluster makes that machine there, as an app
        runs_on: Option<Ipv4Addr>;
        /// where TrueNAS keeps that machine
        dataset: HostPath = "/mnt/tank/hacluster".into();
        /// votes of the NAS; 2 beside three nodes
        etcd_members: u32 = 2;
        /// the higher, the sooner it leads at equal data; 0 never leads
        failover_priority: u8 = 1;
        /// never a synchronous standby, and therefore never promoted automatically in synchronous mode
        nosync: bool = false;
        /// port of sshd, where it is not that of [ssh]
        port: Option<u16>;
        /// account to log in as, where it is not that of [ssh]
        user: Option<User>;
        /// hosts to pass on the way, where they are not those of [ssh]; [] is none
        jump: Option<Vec<JumpHost>>;
        /// interface on the LAN, where it is not that of [network]
        interface: Option<Interface>;
        /// words by which tables name several hosts, with a leading @
        tags: Vec<Name>;
        /// roles to add, or with a leading - to leave out
        roles: Vec<RoleChange>;
    }
}

table! {
    /// `[vip]`
    Vip {
        /// follows the PostgreSQL leader
        database: Option<Ipv4Addr>;
        /// where HTTPS is served, announced by MetalLB
        ingress: Option<Ipv4Addr>;
        /// where the Kubernetes API answers, whichever server is down
        kubernetes: Option<Ipv4Addr>;
        /// VRRP router of the database VIP; its last octet by default
        router_id: Option<u32>;
    }
}

table! {
    /// `[packages]`
    Pinned {
        /// the one version of a package that is right; of others any is that is installed
        versions: BTreeMap<String, PackageVersion>;
    }
}
