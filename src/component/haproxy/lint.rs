//! Linter for `haproxy.cfg`. It finds mistakes that `haproxy -c` accepts or reports too late.

use std::net::IpAddr;

use crate::playbook::lint::Finding;
use crate::playbook::lint::settings::{Setting, parse_directives};

const TIMEOUTS: [&str; 3] = ["connect", "client", "server"];

pub(crate) fn check(text: &str) -> Vec<Finding> {
    let settings = parse_directives(text);
    let mut findings: Vec<Finding> = settings.iter().filter_map(check_server_address).collect();
    let mut binds: Vec<&Setting> = Vec::new();
    for bind in settings.iter().filter(|s| s.key == "bind") {
        let address = |s: &Setting| s.value.split_whitespace().next().unwrap_or_default().to_owned();
        if let Some(first) = binds.iter().find(|other| address(other) == address(bind)) {
            let message = format!("{} is already bound on line {}", address(bind), first.line);
            findings.push(Finding::new(
                bind.line,
                message,
                "use a different address or port; the kernel would split connections between the two",
            ));
        }
        binds.push(bind);
    }
    let has_proxy = settings.iter().any(|s| ["frontend", "listen", "backend"].contains(&s.key.as_str()));
    let has_timeout = |name: &&str| settings.iter().any(|s| s.key == "timeout" && s.value.starts_with(name));
    for name in TIMEOUTS.iter().filter(|name| has_proxy && !has_timeout(name)) {
        let hint = "set the timeout in `defaults`; otherwise connections to dead peers are never closed";
        findings.push(Finding::new(0, format!("timeout {name} is not set"), hint));
    }
    findings
}

/// Rejects a server that is given by host name, because it stops `haproxy` from starting while DNS is down.
fn check_server_address(setting: &Setting) -> Option<Finding> {
    if setting.key != "server" {
        return None;
    }
    let mut words = setting.value.split_whitespace();
    let (server, address) = (words.next()?, words.next()?);
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
    let is_allowed = host.parse::<IpAddr>().is_ok()
        || host.starts_with('/')
        || host.starts_with("unix@")
        || setting.value.contains("resolvers");
    (!is_allowed).then(|| {
        let message = format!("server {server} uses the host name {host}");
        Finding::new(setting.line, message, "use an IP address; HAProxy would not start while DNS is down")
    })
}
