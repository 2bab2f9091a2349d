//! The `[ingress]` table of the inventory.

use std::net::Ipv4Addr;

use crate::inventory::table::table;
use crate::inventory::time_count::Seconds;
use crate::inventory::value::Switch;
use crate::inventory::value::choice::choice;
use crate::inventory::value::text::{Email, Release, SecretName, SiteName};

choice! {
    /// The source of the ingress certificate.
    Certificate: "\"dns01\", \"http01\", \"self-signed\" or \"provided\"" {
        Dns01 = "dns01", Http01 = "http01", SelfSigned = "self-signed", Provided = "provided",
    }
}

impl Certificate {
    /// Returns whether cert-manager requests the certificate from a public CA.
    pub fn is_acme(self) -> bool {
        matches!(self, Self::Dns01 | Self::Http01)
    }
}

table! {
    /// `[ingress]`: Traefik.
    Ingress {
        /// enable the component; true if the table is present
        enabled: Switch;
        /// host names to serve, or wildcards such as "*.example.org"; defaults to those of `[cloudflare]`
        hostnames: Vec<SiteName>;
        /// source of the TLS certificate
        certificate: Certificate = Certificate::Dns01;
        /// contact email address for the CA
        email: Option<Email>;
        /// secret that holds the Cloudflare API token for "dns01" challenges
        dns_token: SecretName = "secret://cloudflare-dns".into();
        /// public DNS servers through which cert-manager checks "dns01" challenges; if empty, those of the pods
        dns_resolvers: Vec<Ipv4Addr> = vec![Ipv4Addr::new(1, 1, 1, 1), Ipv4Addr::new(1, 0, 0, 1)];
        /// Traefik version
        version: Release = "v3.7.15".into();
        /// number of Traefik pods, each on a different node
        replicas: u32 = 2;
        /// also serve resources written for ingress-nginx, which was retired in March 2026
        nginx: bool = false;
        /// time that a client has to send a request with its body
        upload_timeout: Seconds = Seconds(3600);
        /// log every request with its URL and client address, for `app logs --requests`
        log_requests: bool = false;
    }
}
