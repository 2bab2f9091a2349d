//! The `[cloudflare]` table of the inventory.

use crate::inventory::table::table;
use crate::inventory::value::Switch;
use crate::inventory::value::choice::choice;
use crate::inventory::value::text::{DnsName, ReleaseWithoutV, SecretName};

choice! {
    /// The protocol that the tunnel uses to connect to Cloudflare.
    Protocol: "\"auto\", \"quic\" or \"http2\"" { Auto = "auto", Quic = "quic", Http2 = "http2" }
}

table! {
    /// `[cloudflare]`: a tunnel from every node.
    Cloudflare {
        /// enable the component; true if the table is present
        enabled: Switch;
        /// public host name of the application
        hostname: DnsName;
        /// further public host names, in any zones of the same account
        additional_hostnames: Vec<DnsName>;
        /// whether an Advanced Certificate at Cloudflare covers the host names; required two or more levels below the zone
        advanced_certificate: bool = false;
        /// cloudflared version
        version: ReleaseWithoutV = "2026.8.2".into();
        /// protocol that the tunnel uses to connect to Cloudflare
        protocol: Protocol = Protocol::Auto;
        /// secret that holds the Cloudflare API token for creating the tunnel and its DNS record
        api_token: SecretName = "secret://cloudflare-api".into();
        /// secret that holds the token of an existing tunnel, as printed by `cloudflared tunnel token`
        credentials: Option<SecretName>;
    }
}
