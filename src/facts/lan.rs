//! Scans a host's network for machines that use given addresses or send VRRP advertisements.

use super::Fact;
use crate::base::shell::{quote, words};

const SCAN_PROGRAM: &str = include_str!("lan.pl");

/// The duration of a scan. VRRP routers advertise once per second by default (RFC 5798), and each
/// address is queried three times within this period.
const SCAN_SECONDS: &str = "2.4";

/// The parameters of a network scan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LanNeeds {
    /// The network interface to scan on.
    pub interface: String,
    /// The addresses whose owners are to be found.
    pub addresses: Vec<String>,
}

/// The result of a network scan.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LanFact {
    /// Pairs of an IP address and the MAC address of a machine that claims it.
    pub owners: Vec<(String, String)>,
    pub routers: Vec<VrrpRouter>,
}

/// A machine that sends VRRP advertisements.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VrrpRouter {
    pub id: u32,
    pub address: String,
    pub mac: String,
}

/// Returns the scan command, with a timeout of `seconds`. It uses Perl because that is the only
/// tool on every Debian system that can send raw packets.
pub(super) fn scan_command(needs: &LanNeeds, seconds: u32) -> String {
    let LanNeeds { interface, addresses } = needs;
    let address_args = words(addresses.iter().map(String::as_str));
    format!(
        "{{ command -v perl >/dev/null || {{ echo 'perl is not installed'; exit 1; }}; \
         timeout -k 1 {seconds} perl -e {} {} {SCAN_SECONDS} {address_args}; }}",
        quote(SCAN_PROGRAM),
        quote(interface)
    )
}

/// Parses the output of a scan. An unrecognized line is taken as the reason why the scan failed.
pub(super) fn parse_scan(body: &str, status: i32) -> Fact<LanFact> {
    let mut fact = LanFact::default();
    let mut why = None;
    for line in body.lines().filter(|line| !line.is_empty()) {
        let row: Vec<&str> = line.split(' ').collect();
        match row[..] {
            ["has", address, mac] => fact.owners.push((address.to_owned(), mac.to_owned())),
            ["vrrp", id, address, mac] => {
                let Ok(id) = id.parse() else { continue };
                let (address, mac) = (address.to_owned(), mac.to_owned());
                fact.routers.push(VrrpRouter { id, address, mac });
            }
            _ => why = Some(line.to_owned()),
        }
    }
    match status {
        0 => Fact::Present(fact),
        _ => Fact::Unreadable(why.unwrap_or_else(|| format!("the network scan exited with status {status}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// This test checks only the text of the scan command. A real scan needs other machines and is
    /// covered by the `vip-occupied` drill.
    #[test]
    fn scan_command_uses_the_given_interface() {
        let needs = LanNeeds { interface: "eth0".to_owned(), addresses: vec!["10.0.0.1".to_owned()] };
        let text = scan_command(&needs, 5);
        assert!(text.contains("timeout -k 1 5 perl") && text.ends_with(" eth0 2.4 10.0.0.1; }"), "{text}");
    }
}
