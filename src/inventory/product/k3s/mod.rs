//! The `[k3s]` table of the inventory.

pub(crate) mod pinned_images;
pub(crate) mod reserved_memory;

use crate::inventory::table::table;
use crate::inventory::value::Switch;
use crate::inventory::value::address::Cidr;
use crate::inventory::value::text::{
    Capacity, Cron, DnsName, K3sRelease, RegistryHost, SecretName, Text, Word,
};
use std::net::Ipv4Addr;

fn network_16(a: u8, b: u8) -> Cidr {
    Cidr::new(Ipv4Addr::new(a, b, 0, 0), 16)
}

table! {
    /// `[k3s]`: a server on every node.
    K3s {
        /// enable the component; true if the table is present
        enabled: Switch;
        /// K3s version
        version: K3sRelease = "v1.36.6+k3s1".into();
        /// port of the Kubernetes API
        port: u16 = 6443;
        /// pod network; the default is the same as in K3s
        pod_cidr: Cidr = network_16(10, 42);
        /// service network; the default is the same as in K3s
        service_cidr: Cidr = network_16(10, 43);
        /// cluster DNS domain
        domain: DnsName = "cluster.local".into();
        /// packaged K3s components to disable: "coredns", "servicelb", "traefik", "local-storage", "metrics-server" or "runtimes"
        disable: Vec<Word> = vec!["servicelb".into()];
        /// additional names and addresses (SANs) for the API server certificate
        tls_san: Vec<DnsName>;
        /// encrypt Kubernetes secrets at rest in etcd
        secrets_encryption: bool = true;
        /// cron schedule for snapshots of the K3s etcd
        snapshot_schedule: Cron = "0 * * * *".into();
        /// number of etcd snapshots to keep for each server
        snapshot_retention: u32 = 48;
        /// install the K3s images from an air-gap archive, for nodes without Internet access
        airgap: bool = false;
        /// run the default Traefik and cloudflared images by digest, unless `airgap` is set
        pin_images: bool = true;
        /// apply the CIS benchmark settings that K3s does not enable by default
        hardened: bool = false;
        /// deny pods access to the metadata service of a cloud provider; needs the firewall
        block_metadata: bool = true;
        /// memory reserved for the system on each node; PostgreSQL's buffers are reserved in addition
        reserved_memory: Capacity = "1gb".into();
        /// upstream DNS servers for pods; defaults to those of the node
        nameservers: Vec<Ipv4Addr>;
        /// secret that holds the join token for servers and agents; generated automatically
        token: SecretName = "secret://k3s-token".into();
        /// credentials for private container registries
        registry: Vec<K3sRegistry>;
    }
}

table! {
    /// `[[k3s.registry]]`: the credentials with which every node pulls images from one registry.
    K3sRegistry {
        /// registry host and optional port, as written in image references
        host: RegistryHost;
        /// user name at the registry
        username: Text;
        /// secret that holds the password or access token
        password: SecretName;
    }
}
