//! Renders the results of connecting to each service from other nodes.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use serde::Serialize;

use super::section::LineSeverity;

/// The result of connecting to one port at one address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct EndpointStatus {
    /// The name of the declared port, such as `haproxy-write`.
    pub name: &'static str,
    pub component: &'static str,
    /// The node that listens on the port.
    pub host: String,
    pub address: Ipv4Addr,
    pub port: u16,
    /// `tcp` or `udp`.
    pub protocol: &'static str,
    /// The key in `[vip]`, if the address is a VIP.
    pub vip: Option<&'static str>,
    /// Whether any connection succeeded, or `None` if the result is unknown.
    pub reachable: Option<bool>,
    /// The nodes that had this result.
    pub from: Vec<String>,
    /// The error of a failed connection, such as `connection timed out`.
    pub error: Option<String>,
    /// Whether the connection failed because the service listens only on 127.0.0.1.
    pub loopback_only: bool,
    /// The firewalls on the node whose rules block the connection.
    pub blocked_by: Vec<String>,
}

impl EndpointStatus {
    pub fn is_blocked(&self) -> bool {
        self.reachable == Some(false)
    }

    /// Returns whether the connection timed out although no firewall of the node blocks it.
    pub fn has_unexplained_timeout(&self) -> bool {
        self.error.as_deref() == Some("connection timed out")
            && self.blocked_by.is_empty()
            && !self.loopback_only
    }

    /// Returns one endpoint of each VIP whose packets do not reach its holder, although those for the holder's own
    /// address do.
    pub fn undelivered_vips(all: &[Self]) -> Vec<&Self> {
        let is_lost = |endpoint: &Self| {
            let has_no_route =
                endpoint.error.as_deref() == Some("no route to host") && endpoint.blocked_by.is_empty();
            endpoint.has_unexplained_timeout() || has_no_route
        };
        let is_undelivered = |vip: &&Self| {
            all.iter().filter(|other| other.host == vip.host).all(|other| match other.vip {
                None => other.name != vip.name || other.reachable == Some(true),
                name => name != vip.vip || is_lost(other),
            })
        };
        let vips = all.iter().filter(|endpoint| endpoint.vip.is_some()).filter(is_undelivered);
        vips.map(|endpoint| (endpoint.vip, endpoint)).collect::<BTreeMap<_, _>>().into_values().collect()
    }

    fn cause(&self) -> String {
        if self.loopback_only {
            "listening only on 127.0.0.1".to_owned()
        } else if self.blocked_by.is_empty() {
            self.error.clone().unwrap_or_default()
        } else {
            format!("blocked by {} on {}", self.blocked_by.join(" and "), self.host)
        }
    }

    /// Returns the text and the severity of the summary line.
    pub(super) fn summary(all: &[Self]) -> (String, LineSeverity) {
        let reachable = all.iter().filter(|endpoint| endpoint.reachable == Some(true)).count();
        let unknown = all.iter().filter(|endpoint| endpoint.reachable.is_none()).count();
        let unknown = if unknown > 0 { format!(", {unknown} not tested") } else { String::new() };
        let severity =
            if all.iter().any(Self::is_blocked) { LineSeverity::Critical } else { LineSeverity::Normal };
        (format!("{reachable} of {} reachable from other nodes{unknown}", all.len()), severity)
    }

    /// Returns one sentence for all ports of an address that fail for the same reason.
    ///
    /// The sentence does not name the connecting nodes, so that `drift-check` sends no new alert if they
    /// change.
    pub(super) fn problems(all: &[Self]) -> Vec<String> {
        let mut groups: BTreeMap<_, Vec<String>> = BTreeMap::new();
        for endpoint in all.iter().filter(|endpoint| endpoint.is_blocked()) {
            let vip = endpoint.vip.map(|_| format!("the VIP {}", endpoint.address));
            let ports = groups.entry((vip, &endpoint.host, endpoint.cause())).or_default();
            let suffix = if endpoint.protocol == "udp" { "/udp" } else { "" };
            ports.push(format!("{}{suffix} ({})", endpoint.port, endpoint.name));
        }
        let sentences = groups.into_iter().map(|((vip, host, cause), ports)| {
            let noun = if ports.len() == 1 { "port" } else { "ports" };
            let target = vip.as_ref().unwrap_or(host);
            format!("other nodes cannot connect to {target} on {noun} {}: {cause}", ports.join(", "))
        });
        sentences.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn endpoint(name: &'static str, vip: Option<&'static str>, error: Option<&str>) -> EndpointStatus {
        EndpointStatus {
            name,
            component: name,
            host: "n1".to_owned(),
            address: Ipv4Addr::LOCALHOST,
            port: 1,
            protocol: "tcp",
            vip,
            reachable: Some(error.is_none()),
            from: Vec::new(),
            error: error.map(str::to_owned),
            loopback_only: false,
            blocked_by: Vec::new(),
        }
    }

    #[test]
    fn vip_is_undelivered_only_if_the_network_is_the_cause() {
        let (vip, timeout) = (Some("database"), Some("connection timed out"));
        let count = |at_node, at_vip, pool_at_vip| {
            let all = [
                endpoint("postgres", None, at_node),
                endpoint("postgres", vip, at_vip),
                endpoint("pgbouncer", None, at_node),
                endpoint("pgbouncer", vip, pool_at_vip),
            ];
            EndpointStatus::undelivered_vips(&all).len()
        };
        assert_eq!(count(None, timeout, Some("no route to host")), 1);
        assert_eq!(count(None, timeout, None), 0);
        assert_eq!(count(None, timeout, Some("connection refused")), 0);
        assert_eq!(count(timeout, timeout, timeout), 0);
    }
}
