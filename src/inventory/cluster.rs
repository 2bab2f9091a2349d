//! The inventory tables that describe the cluster, its network, its nodes and SSH access.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use super::jump::JumpHost;
use super::table::table;
use super::time_count::{Days, Seconds};
use super::value::Switch;
use super::value::address::{AddressRange, Cidr};
use super::value::choice::{Period, Scalar, choice};
use super::value::command::Command;
use super::value::text::{
    DnsName, HostOrAddress, HostPath, Interface, LocalPath, Name, PackageVersion, Proxy, Recipient,
    RoleChange, SshPublicKey, TimeZone, User, Variable, Word,
};

choice! {
    /// The policy for SSH host keys that are not in a known-hosts file.
    HostKeys: "\"strict\" or \"accept-new\"" { Strict = "strict", AcceptNew = "accept-new" }
    /// A version of the TLS protocol.
    TlsVersion: "\"1.2\" or \"1.3\"" { Tls12 = "1.2", Tls13 = "1.3" }
}

choice! {
    /// How an SSH user other than root authenticates to sudo.
    Sudo: "\"nopasswd\" or \"password\"" { Nopasswd = "nopasswd", Password = "password" }
}

table! {
    /// `[cluster]`
    Cluster {
        /// cluster name; also used as the Patroni scope
        name: Name;
        /// base file that supplies the tables and keys that this file does not set; relative to this file
        extends: Option<LocalPath>;
        /// version of the inventory format
        schema: u32 = 1;
        /// require high availability; set to false for a single node without failover
        ha: bool = true;
        /// time zone of all nodes and of PostgreSQL; left unchanged by default
        timezone: Option<TimeZone>;
        /// oldest TLS version that services accept, if they have such a setting
        min_tls_version: TlsVersion = TlsVersion::Tls12;
        /// codes of reviewed warnings to suppress, such as "HAC-W101"
        acknowledged_warnings: Vec<Word>;
    }
}

table! {
    /// `[network]`
    Network {
        /// subnet of the nodes and VIPs
        subnet: Cidr;
        /// address of the default gateway
        gateway: Option<Ipv4Addr>;
        /// LAN interface; detected on each node by default
        interface: Option<Interface>;
        /// HTTP proxy for downloading packages, files and container images; not used for other traffic
        proxy: Option<Proxy>;
        /// address range of the DHCP server; static addresses must be outside it
        dhcp_range: Option<AddressRange>;
        /// NTP servers; an empty list keeps the distribution's defaults
        ntp_servers: Vec<DnsName> = (0..4).map(|n| format!("{n}.debian.pool.ntp.org").as_str().into()).collect();
    }
}

table! {
    /// `[[site]]`
    Site {
        /// site name; @NAME selects the site's nodes
        name: Name;
        /// subnet of the site; nodes and VIPs with an address in it belong to the site
        subnet: Cidr;
        /// address of the site's default gateway
        gateway: Option<Ipv4Addr>;
        /// LAN interface of the site's nodes; detected on each node by default
        interface: Option<Interface>;
    }
}

table! {
    /// `[ssh]`
    Ssh {
        /// SSH user; must be root or have sudo privileges
        user: User = "root".into();
        /// "password" prompts for the user's sudo password, or reads the external secret `sudo-password`
        sudo: Sudo = Sudo::Nopasswd;
        /// SSH port
        port: u16 = 22;
        /// path of the private key on the machine that runs hacluster
        key: Option<LocalPath>;
        /// path of the known-hosts file on the machine that runs hacluster
        known_hosts: Option<LocalPath>;
        /// OpenSSH client configuration, such as "~/.ssh/config", for the settings that the inventory omits
        config: Option<LocalPath>;
        /// jump hosts, in connection order
        jump: Vec<JumpHost>;
        /// "accept-new" pins an unknown host key on first use; a changed key is always rejected
        host_keys: HostKeys = HostKeys::Strict;
        /// restrict sshd on the nodes to the algorithms in ssh-audit's policy for their operating system
        hardened: bool = false;
        /// the only public keys that may log in as `user`, each as a line of `authorized_keys`; by default that file is left unchanged
        operator_keys: Vec<SshPublicKey>;
        /// use keys from the SSH agent
        agent: bool = true;
        /// timeout for establishing a connection
        connect_timeout: Period = Period::seconds(10);
        /// time for each query or check of a probe, at least 10s; more also extends the waits for etcd, Patroni and K3s
        probe_timeout: Period = Period::seconds(10);
        /// timeout for one step
        step_timeout: Period = Period::seconds(600);
        /// timeout for a whole run
        run_timeout: Period = Period::seconds(7200);
    }
}

table! {
    /// `[secrets]`
    Secrets {
        /// public keys that can decrypt the secrets; if any are listed, the secrets are stored encrypted
        recipients: Vec<Recipient>;
        /// secrets that are read from another source on every run, and never stored in the secrets file
        external: Vec<ExternalSecret>;
    }
}

table! {
    /// `[[secrets.external]]`
    ExternalSecret {
        /// name of the secret, as in `secret://NAME`
        name: Word;
        /// environment variable that holds the value
        env: Option<Variable>;
        /// program that prints the value, and its arguments; runs in the inventory's directory, without a shell
        command: Command;
        /// API path of a secret in Vault or OpenBao, such as "secret/data/shop"
        vault: Option<Word>;
        /// field of the secret in `vault` that holds the value
        field: Option<Word>;
    }
}

table! {
    /// `[[node]]`
    Node {
        /// host name
        name: Name;
        /// IPv4 address on the LAN
        address: Ipv4Addr;
        /// host name or IP address for SSH, if hacluster cannot connect to the address on the LAN
        ssh_host: Option<HostOrAddress>;
        /// SSH port; overrides `ssh.port`
        port: Option<u16>;
        /// SSH user; overrides `ssh.user`
        user: Option<User>;
        /// jump hosts; overrides `ssh.jump`, and [] connects directly
        jump: Option<Vec<JumpHost>>;
        /// LAN interface; overrides `network.interface`
        interface: Option<Interface>;
        /// tags for selecting groups of nodes with @TAG
        tags: Vec<Name>;
        /// roles to add; prefix a role with - to remove it. With "etcd" but not "postgres", the node runs only what is listed
        roles: Vec<RoleChange>;
        /// failure domain: the building or data center; defaults to the `[[site]]` if any node sets this key
        site: Option<Name>;
        /// failure domain: the physical machine, if the node is a virtual machine or container
        hypervisor: Option<Name>;
        /// LXC container that hacluster creates for the node, on the `[[proxmox]]` server named in `hypervisor`
        container: Option<Container>;
        /// failure domain: the circuit or UPS that powers the node
        power_feed: Option<Name>;
        /// failover priority among equally up-to-date replicas; the highest wins, and 0 is never promoted
        failover_priority: u8 = 100;
        /// never a synchronous standby, and therefore never promoted automatically in synchronous mode
        nosync: bool = false;
        /// PostgreSQL parameters for this node only; they override `postgres.parameters` and tuning
        postgres_parameters: BTreeMap<String, Scalar>;
    }
}

table! {
    /// `[node.container]`
    Container {
        /// ID of the container in Proxmox
        id: u32;
        /// number of CPU cores
        cores: u32 = 2;
        /// memory limit in MiB
        memory_mib: u32 = 4096;
        /// size of the root disk in GiB; it can only grow
        disk_gib: u32 = 20;
        /// address on the bridge, if the cluster has an overlay network; defaults to `ssh_host`
        address: Option<Ipv4Addr>;
    }
}

table! {
    /// `[truenas]`
    Truenas {
        /// enable the component; true if the table is present
        enabled: Switch;
        /// host name
        name: Name = "nas".into();
        /// IPv4 address on the LAN of the Debian system that acts as the NAS node
        address: Ipv4Addr;
        /// address of TrueNAS SCALE; if set, hacluster creates the NAS node there as an app
        runs_on: Option<Ipv4Addr>;
        /// path of the TrueNAS dataset that stores the NAS node
        dataset: HostPath = "/mnt/tank/hacluster".into();
        /// how long TrueNAS keeps hourly ZFS snapshots of the database and the backups; 0 takes no snapshots
        snapshot_retention_days: Days = Days(0);
        /// number of etcd members (votes) on the NAS; use 2 with three other nodes
        etcd_members: u32 = 2;
        /// failover priority among equally up-to-date replicas; the highest wins, and 0 is never promoted
        failover_priority: u8 = 1;
        /// never a synchronous standby, and therefore never promoted automatically in synchronous mode
        nosync: bool = false;
        /// PostgreSQL parameters for this node only; they override `postgres.parameters` and tuning
        postgres_parameters: BTreeMap<String, Scalar>;
        /// host name or IP address for SSH, if hacluster cannot connect to the address on the LAN
        ssh_host: Option<HostOrAddress>;
        /// SSH port; overrides `ssh.port`
        port: Option<u16>;
        /// SSH user; overrides `ssh.user`
        user: Option<User>;
        /// jump hosts; overrides `ssh.jump`, and [] connects directly
        jump: Option<Vec<JumpHost>>;
        /// LAN interface; overrides `network.interface`
        interface: Option<Interface>;
        /// tags for selecting groups of nodes with @TAG
        tags: Vec<Name>;
        /// roles to add; prefix a role with - to remove it. With "etcd" but not "postgres", the node runs only what is listed
        roles: Vec<RoleChange>;
        /// failure domain: the building or data center; defaults to the `[[site]]` if any node sets this key
        site: Option<Name>;
        /// failure domain: the physical machine, if the node is a virtual machine or container
        hypervisor: Option<Name>;
        /// failure domain: the circuit or UPS that powers the node
        power_feed: Option<Name>;
    }
}

table! {
    /// `[vip]`
    Vip {
        /// VIP that follows the PostgreSQL primary
        database: Option<Ipv4Addr>;
        /// VIP of the HTTPS ingress, announced by MetalLB
        ingress: Option<Ipv4Addr>;
        /// VIP of the HTTPS edge; fails over between the edge nodes
        edge: Option<Ipv4Addr>;
        /// VIP of the Kubernetes API; fails over between the K3s servers
        kubernetes: Option<Ipv4Addr>;
        /// VRRP router ID of the database VIP; defaults to the VIP's last octet
        virtual_router_id: Option<u32>;
        /// interval of the check that keeps the database VIP on the primary, 1 s by default; its timeouts grow in proportion
        check_interval: Option<Seconds>;
    }
}

impl Vip {
    /// Returns each VIP that is set, with the path of its key.
    pub(crate) fn addresses(&self) -> Vec<(&'static str, Ipv4Addr)> {
        let keys = [
            ("vip.database", self.database),
            ("vip.ingress", self.ingress),
            ("vip.kubernetes", self.kubernetes),
            ("vip.edge", self.edge),
        ];
        keys.into_iter().filter_map(|(path, address)| Some((path, address?))).collect()
    }
}

table! {
    /// `[packages]`
    Pinned {
        /// exact versions by package name; for other packages, any installed version is accepted
        versions: BTreeMap<String, PackageVersion>;
    }
}
