//! Linter for sshd configuration files. It finds settings that `sshd -t` accepts but that would lock
//! hacluster out. `Match` blocks are not checked.

use super::settings::{Setting, parse_directives};
use super::{Finding, SshTarget};
use crate::base::wildcard;

/// Keywords that may be repeated. For all other keywords, sshd uses the first value.
const REPEATABLE: [&str; 15] = [
    "acceptenv",
    "allowgroups",
    "allowusers",
    "denygroups",
    "denyusers",
    "hostcertificate",
    "hostkey",
    "include",
    "listenaddress",
    "permitlisten",
    "permitopen",
    "persourcepenalties",
    "port",
    "setenv",
    "subsystem",
];

const LOCKOUT_HINT: &str = "change the setting; hacluster would no longer be able to log in";

pub(crate) fn check(text: &str, target: &SshTarget) -> Vec<Finding> {
    let settings = parse_directives(text);
    let global: Vec<&Setting> = settings.iter().take_while(|s| s.key != "match").collect();
    let mut findings = Vec::new();
    for (at, setting) in global.iter().enumerate() {
        let is_duplicate =
            global[..at].iter().any(|s| s.key == setting.key) && !REPEATABLE.contains(&setting.key.as_str());
        if is_duplicate {
            findings.push(Finding::new(
                setting.line,
                format!("{} is set twice", setting.key),
                "remove one of the lines; sshd silently uses the first",
            ));
        }
        if let Some(message) = lockout_reason(setting, target) {
            findings.push(Finding::new(setting.line, message, LOCKOUT_HINT));
        }
    }
    findings.extend(check_cumulative(&global, target));
    findings
}

/// Returns a message if this setting alone prevents hacluster from logging in.
fn lockout_reason(setting: &Setting, target: &SshTarget) -> Option<String> {
    let value = setting.value.to_lowercase();
    let user = &target.user;
    let any = |patterns: &str| patterns.split_whitespace().any(|p| matches(p, user));
    match setting.key.as_str() {
        "denyusers" if any(&setting.value) => Some(format!("DenyUsers matches {user}")),
        "permitrootlogin" if user == "root" && ["no", "forced-commands-only"].contains(&value.as_str()) => {
            Some(format!("PermitRootLogin is {value}, but hacluster logs in as root"))
        }
        "pubkeyauthentication" if value == "no" => Some("PubkeyAuthentication is no".to_owned()),
        "authenticationmethods" if !value.split_whitespace().any(|m| m == "any" || m == "publickey") => {
            Some(format!("AuthenticationMethods {value} does not allow login with only a public key"))
        }
        _ => None,
    }
}

/// Returns true if `pattern` can match `user`. The host part of `user@host` is assumed to match.
fn matches(pattern: &str, user: &str) -> bool {
    let name = pattern.split('@').next().unwrap_or(pattern);
    wildcard::matches(name, user)
}

/// Checks the sshd keywords whose values accumulate over several lines. At least one value of each must let
/// hacluster connect.
fn check_cumulative(global: &[&Setting], target: &SshTarget) -> Vec<Finding> {
    let with_key = |key: &'static str| global.iter().filter(move |s| s.key == key);
    let mut findings = Vec::new();
    let mut require = |key: &'static str, message: String, admits: &dyn Fn(&str) -> bool| {
        if let Some(first) = with_key(key).next()
            && !with_key(key).flat_map(|s| s.value.split_whitespace()).any(admits)
        {
            findings.push(Finding::new(first.line, message, LOCKOUT_HINT));
        }
    };
    let (user, port, address) = (&target.user, target.port, &target.address);
    require("allowusers", format!("AllowUsers does not include {user}"), &|p| matches(p, user));
    require("port", format!("Port does not include hacluster's SSH port {port}"), &|p| p == port.to_string());
    // An empty address is unknown, so any value may cover it.
    let covers_address =
        |at: &str| address.is_empty() || ["0.0.0.0", "::", "*", address.as_str()].contains(&without_port(at));
    require(
        "listenaddress",
        format!("ListenAddress does not include the SSH address {address}"),
        &covers_address,
    );
    findings
}

/// Returns the address of a `ListenAddress` value: `a`, `a:22`, `[::1]:22` or `::1`.
fn without_port(value: &str) -> &str {
    match (value.strip_prefix('['), value.split_once(':')) {
        (Some(rest), _) => rest.split(']').next().unwrap_or(rest),
        (None, Some((address, port))) if !port.contains(':') => address,
        _ => value,
    }
}
