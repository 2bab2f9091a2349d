//! The tables that `init` writes for the components beside the database, and for alerts.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use super::quoted;

/// The components that `init --with` adds.
pub const COMPONENTS: [&str; 7] = ["docker", "edge", "k3s", "redis", "timescaledb", "cloudflare", "dns"];

/// The destination of alerts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Receiver {
    Mail {
        to: String,
        server: String,
        user: Option<String>,
    },
    /// The URL is a secret, so the inventory has only the type.
    Url(&'static str),
}

impl Receiver {
    /// The secret with the URL or the mail server's password.
    pub const SECRET: &str = "alerts";

    fn text(&self) -> String {
        let secret = format!("\"secret://{}\"", Self::SECRET);
        let keys = match self {
            Self::Url(kind) => format!("type = \"{kind}\"\nurl = {secret}\n"),
            Self::Mail { to, server, user } => {
                let login = user
                    .as_ref()
                    .map_or_default(|user| format!("username = {}\npassword = {secret}\n", quoted(user)));
                format!("type = \"email\"\nto = [{}]\nsmtp = {}\n{login}", quoted(to), quoted(server))
            }
        };
        format!(
            "\n# `hacluster alerts test` sends a test notification.\n[monitoring]\n\n[[receiver]]\n{keys}"
        )
    }
}

#[derive(Debug, Clone, Default)]
pub struct Services {
    components: BTreeSet<String>,
    /// The public name of the site.
    pub hostname: Option<String>,
    pub receiver: Option<Receiver>,
}

impl Services {
    /// Returns the services for `components`, together with those that they need.
    pub fn with(components: &[String]) -> Self {
        let mut all = Self { components: components.iter().cloned().collect(), ..Self::default() };
        if all.has("cloudflare") {
            all.components.insert("k3s".to_owned());
        }
        if all.has("dns") && !all.has("k3s") {
            all.components.insert("edge".to_owned());
        }
        if all.has("edge") {
            all.components.insert("docker".to_owned());
        }
        all
    }

    pub fn has(&self, component: &str) -> bool {
        self.components.contains(component)
    }

    pub fn needs_hostname(&self) -> bool {
        ["edge", "cloudflare", "dns"].iter().any(|component| self.has(component))
    }

    /// Returns the keys of `[vip]` that the components can use.
    pub(super) fn vip_keys(&self) -> impl Iterator<Item = &'static str> {
        let has_ingress = self.has("k3s") && self.hostname.is_some();
        let keys = [("edge", self.has("edge")), ("ingress", has_ingress), ("kubernetes", self.has("k3s"))];
        keys.into_iter().filter_map(|(key, is_used)| is_used.then_some(key))
    }

    /// Returns the tables. `entrance` is the VIP at which clients reach the site.
    pub(super) fn text(&self, entrance: Option<Ipv4Addr>, has_overlay: bool) -> String {
        let plain = [
            ("timescaledb", "[timescaledb]\n"),
            ("redis", "[redis]\npersistence = \"1s\" # \"cache\" if Redis may lose its keys\n"),
            ("docker", "[docker]\n"),
            ("k3s", "[k3s]\n"),
        ];
        let plain =
            plain.into_iter().filter(|(name, _)| self.has(name)).map(|(_, table)| format!("\n{table}"));
        let is_local = has_overlay && !self.has("k3s");
        let address =
            if is_local { "local_database = true # one address, which survives a failover\n" } else { "" };
        let site = self.hostname.as_deref().map(|name| self.site(&quoted(name), entrance) + address);
        plain.chain(site).chain(self.receiver.as_ref().map(Receiver::text)).collect()
    }

    fn site(&self, name: &str, entrance: Option<Ipv4Addr>) -> String {
        let has_tunnel = self.has("cloudflare");
        let certificate = if has_tunnel { "dns01" } else { "http01" };
        let mut text = if self.has("k3s") {
            format!("\n[metallb]\n\n[ingress]\nhostnames = [{name}]\ncertificate = \"{certificate}\"\n")
        } else {
            "\n# The certificate needs the host name to lead to port 80 of the edge.\n[edge]\n".to_owned()
        };
        if has_tunnel {
            text.push_str(&format!("\n[cloudflare]\nhostname = {name}\n"));
        }
        if let Some(address) = entrance.filter(|_| self.has("dns")) {
            text.push_str(&format!(
                "\n# Resolves the name in the LAN, also without the Internet. Let your router hand out the nodes as DNS servers.\n\
                 [dns]\nresolver = \"dnsmasq\"\nnames = [{name}]\naddress = \"{address}\"\n"
            ));
        }
        text + &format!(
            "\n# An example that shows each request. Replace `image` and `port` with those of your application.\n\
             [[app]]\nname = \"web\"\nimage = \"docker.io/traefik/whoami:v1.11\"\nport = 80\nnames = [{name}]\ndatabase = \"app\"\n"
        )
    }
}
