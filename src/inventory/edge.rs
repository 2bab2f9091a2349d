//! The inventory tables for K3s, `MetalLB`, the ingress, the Cloudflare tunnel and the firewall.

use std::net::Ipv4Addr;

use super::table::table;
use super::value::Switch;
use super::value::address::{AddressRange, Cidr};
use super::value::choice::choice;
use super::value::text::{Cron, DnsName, Email, K3sRelease, Name, Release, SecretName, Size, Word};

choice! {
    /// The source of the ingress certificate.
    Certificate: "\"dns01\", \"self-signed\" or \"provided\"" {
        Dns01 = "dns01", SelfSigned = "self-signed", Provided = "provided",
    }
    /// The protocol that the tunnel uses to connect to Cloudflare.
    Protocol: "\"auto\", \"quic\" or \"http2\"" { Auto = "auto", Quic = "quic", Http2 = "http2" }
    /// The transport protocol of a port.
    Transport: "\"tcp\" or \"udp\"" { Tcp = "tcp", Udp = "udp" }
}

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
        /// packaged K3s components to disable
        disable: Vec<Word> = vec!["servicelb".into()];
        /// additional names and addresses (SANs) for the API server certificate
        tls_san: Vec<DnsName>;
        /// encrypt Kubernetes secrets at rest in etcd
        secrets_encryption: bool = true;
        /// cron schedule for snapshots of the K3s etcd
        snapshot_schedule: Cron = "0 * * * *".into();
        /// number of etcd snapshots to keep
        snapshot_retention: u32 = 48;
        /// install the K3s images from an air-gap archive, for nodes without Internet access
        airgap: bool = false;
        /// apply the CIS benchmark settings that K3s does not enable by default
        hardened: bool = false;
        /// memory reserved for the system on each node; PostgreSQL's buffers are reserved in addition
        reserved_memory: Size = "1gb".into();
        /// upstream DNS servers for pods; defaults to those of the node
        nameservers: Vec<Ipv4Addr>;
        /// secret that holds the join token for servers and agents; generated automatically
        token: SecretName = "secret://k3s-token".into();
    }
}

table! {
    /// `[metallb]`
    Metallb {
        /// enable the component; true if the table is present
        enabled: Switch;
        /// MetalLB version
        version: Release = "v0.16.1".into();
        /// addresses that MetalLB may assign; defaults to the ingress VIP
        pool: Vec<AddressRange>;
    }
}

table! {
    /// `[ingress]`: Traefik.
    Ingress {
        /// enable the component; true if the table is present
        enabled: Switch;
        /// host names to serve; defaults to `cloudflare.hostname`
        hostnames: Vec<DnsName>;
        /// source of the TLS certificate
        certificate: Certificate = Certificate::Dns01;
        /// contact email address for the CA
        email: Option<Email>;
        /// secret that holds the Cloudflare API token for "dns01" challenges
        dns_token: SecretName = "secret://cloudflare-dns".into();
        /// Traefik version
        version: Release = "v3.7.15".into();
        /// number of Traefik pods, each on a different node
        replicas: u32 = 2;
        /// also serve resources written for ingress-nginx, which was retired in March 2026
        nginx: bool = false;
    }
}

table! {
    /// `[cloudflare]`: a tunnel from every node.
    Cloudflare {
        /// enable the component; true if the table is present
        enabled: Switch;
        /// public host name of the application
        hostname: DnsName;
        /// cloudflared version
        version: Release = "2026.8.2".into();
        /// protocol that the tunnel uses to connect to Cloudflare
        protocol: Protocol = Protocol::Auto;
        /// secret that holds the Cloudflare API token for creating the tunnel and its DNS record
        api_token: SecretName = "secret://cloudflare-api".into();
        /// secret that holds the token of an existing tunnel, as printed by `cloudflared tunnel token`
        credentials: Option<SecretName>;
    }
}

table! {
    /// `[firewall]`: traffic that is not explicitly allowed is dropped.
    Firewall {
        /// enable the component; true if the table is present
        enabled: Switch;
        /// networks that may connect over SSH; any by default, to avoid locking you out
        ssh_from: Vec<Cidr>;
        /// networks that may reach every port, such as a management VPN
        trust: Vec<Cidr>;
        /// additional ports to open
        allow: Vec<FirewallAllow>;
    }
}

table! {
    /// `[[firewall.allow]]`: a port of a service that hacluster does not manage.
    FirewallAllow {
        /// port to open
        port: u16;
        /// "tcp" or "udp"
        protocol: Transport = Transport::Tcp;
        /// source network to allow; any by default
        from: Option<Cidr>;
        /// nodes on which to open the port; all by default
        hosts: Vec<Name>;
    }
}
