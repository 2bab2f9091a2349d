//! The jump host value type, written as `[user@]host[:port]`.

use std::fmt;
use std::net::Ipv6Addr;

use serde::{Serialize, Serializer};

use super::reader::{Node, Reader};
use super::value::characters::{check_characters, quoted};
use super::value::dns_name::host_or_address;
use super::value::invalid::{Confidence, InvalidValue};
use super::value::system_names::user;
use super::value::{Value, read_text};

/// An SSH jump host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JumpHost {
    /// The SSH user. `None` means `ssh.user`.
    pub user: Option<String>,
    /// An IP address or a host name. Names are allowed because a jump host can be outside the LAN.
    pub host: String,
    pub port: u16,
    text: String,
}

impl JumpHost {
    fn parse(text: &str) -> Result<Self, InvalidValue> {
        check_characters(text)?;
        if let Some((_, rest)) = text.split_once("://") {
            let message = format!("is {}, a URL, not a jump host", quoted(text));
            return Err(InvalidValue::new("HAC-E030", message).correct(rest.trim_end_matches('/')));
        }
        let (account, host_port) = match text.split_once('@') {
            Some((account, host_port)) => (Some(account), host_port),
            None => (None, text),
        };
        if account == Some("") {
            let message = format!("is {}: no user precedes the @", quoted(text));
            let wording = "write VALUE to use `ssh.user`, or add a user";
            return Err(InvalidValue::new("HAC-E030", message).propose(
                Confidence::Guess,
                host_port,
                wording,
            ));
        }
        let within = |what: &str, invalid: InvalidValue| match account {
            Some(_) => InvalidValue {
                message: format!("is {}; its {what} {}", quoted(text), invalid.message),
                ..invalid
            },
            None => invalid,
        };
        account.map_or(Ok(()), user).map_err(|invalid| within("user", invalid))?;
        let (host, port) =
            parse_host_port(host_port).map_err(|invalid| within("host", invalid.inside(text, host_port)))?;
        let port = match port {
            None => 22,
            Some(port) => port.parse().ok().filter(|port| *port > 0).ok_or_else(|| {
                let message = format!("is {}: {port:?} is not a port from 1 to 65535", quoted(text));
                InvalidValue::new("HAC-E012", message)
                    .guess(&format!("{}22", &text[..text.len() - port.len()]))
            })?,
        };
        Ok(Self { user: account.map(str::to_owned), host: host.to_owned(), port, text: text.to_owned() })
    }
}

/// Splits `host[:port]` and validates the host.
fn parse_host_port(host_port: &str) -> Result<(&str, Option<&str>), InvalidValue> {
    let (host, port) = split_host_port(host_port)?;
    host_or_address(host).map_err(|invalid| invalid.inside(host_port, host))?;
    Ok((host, port))
}

/// Splits `host[:port]`. An IPv6 address must be in brackets if a port follows.
fn split_host_port(host_port: &str) -> Result<(&str, Option<&str>), InvalidValue> {
    let brackets = |why: &str| {
        InvalidValue::new("HAC-E030", format!("is {}: {why}", quoted(host_port)))
            .help("write an IPv6 address like \"[fd00::1]:22\"")
    };
    if let Some(rest) = host_port.strip_prefix('[') {
        let (host, rest) = rest.split_once(']').ok_or_else(|| brackets("the closing bracket is missing"))?;
        let port = if rest.is_empty() { None } else { rest.strip_prefix(':') };
        if host.parse::<Ipv6Addr>().is_err() || (port.is_none() && !rest.is_empty()) {
            return Err(brackets("brackets must contain an IPv6 address, and only a port may follow them"));
        }
        return Ok((host, port));
    }
    if host_port.matches(':').count() > 1 && host_port.parse::<Ipv6Addr>().is_err() {
        return Err(brackets("it has several colons but is not a valid IPv6 address"));
    }
    match host_port.split_once(':') {
        Some((host, port)) if host_port.matches(':').count() == 1 => Ok((host, Some(port))),
        _ => Ok((host_port, None)),
    }
}

impl fmt::Display for JumpHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Serialize for JumpHost {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl Value for JumpHost {
    const EXPECTS: &'static str = "a jump host in quotes, such as \"ops@bastion.example:22\"";
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        read_text(value, path, reader, Self::parse)
    }
    fn placeholder() -> Self {
        Self { user: None, host: String::new(), port: 22, text: String::new() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_all_forms() {
        // Each case is the input, followed by the expected user, host and port.
        let cases = [
            ("bastion", None, "bastion", 22),
            ("ops@bastion.example:2222", Some("ops"), "bastion.example", 2222),
            ("192.0.2.1:22", None, "192.0.2.1", 22),
            ("ops@[fd00::1]:2200", Some("ops"), "fd00::1", 2200),
            ("fd00::1", None, "fd00::1", 22),
        ];
        for (text, user, host, port) in cases {
            let jump = JumpHost::parse(text).unwrap();
            let read = (jump.user.as_deref(), jump.host.as_str(), jump.port);
            assert_eq!((read, jump.to_string().as_str()), ((user, host, port), text));
        }
    }
}
