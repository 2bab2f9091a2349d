//! The conditions of declared checks, each as a shell command and as a task of the probe.

use std::net::{Ipv4Addr, SocketAddrV4};

use crate::base::shell::{quote, words};
use crate::base::url::UrlParts;
use crate::facts::services::docker;
use crate::facts::services::sql::SqlQuery;
use crate::facts::task::Task;

/// Ports and times are text, because they can be templates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Condition {
    Shell(String),
    Exists(String),
    Matches { path: String, pattern: String },
    SameContent(String, String),
    HasAddress(String),
    Listening(String),
    Tcp { server: String, seconds: String },
    Http { url: String, ca: Option<String>, seconds: String },
    Unit { name: String, state: String },
    Image(String),
    Query(SqlQuery),
    Not(Box<Self>),
    All(Vec<Self>),
    Any(Vec<Self>),
}

impl Condition {
    pub(super) fn is_passive(&self) -> bool {
        match self {
            Self::Shell(_) | Self::Tcp { .. } | Self::Http { .. } | Self::Image(_) | Self::Query(_) => false,
            Self::Not(inner) => inner.is_passive(),
            Self::All(parts) | Self::Any(parts) => parts.iter().all(Self::is_passive),
            _ => true,
        }
    }

    pub(super) fn command(&self) -> String {
        let join =
            |parts: &[Self], operator| parts.iter().map(Self::operand).collect::<Vec<_>>().join(operator);
        match self {
            Self::Shell(command) => command.clone(),
            Self::Exists(path) => words(["test", "-e", path]),
            Self::Matches { path, pattern } => {
                format!("test -f {} && grep -Pq -- {}", quote(path), words([&**pattern, path]))
            }
            Self::SameContent(one, other) => words(["cmp", "-s", one, other]),
            Self::HasAddress(address) => format!("ip -o address show to {} | grep -q .", quote(address)),
            Self::Listening(port) => format!("ss -Hltn {} | grep -q .", quote(&format!("sport = :{port}"))),
            Self::Tcp { server, seconds } => {
                let program = "exit !IO::Socket::IP->new(shift)";
                words(["timeout", seconds, "perl", "-MIO::Socket::IP", "-e", program, server])
            }
            Self::Http { url, ca, seconds } => {
                let ca = ca.iter().flat_map(|ca| ["--cacert", ca]);
                let curl = ["curl", "-qsSfg", "--noproxy", "*", "-m", seconds, "-o", "/dev/null"];
                words(curl.into_iter().chain(ca).chain([&**url]))
            }
            Self::Unit { name, state } => words(["systemctl", "-q", &format!("is-{state}"), "--", name]),
            Self::Image(image) => docker::has_image_command(image),
            Self::Query(query) => query.check_command(),
            Self::Not(inner) => format!("! {}", inner.operand()),
            Self::All(parts) => join(parts, " && "),
            Self::Any(parts) => join(parts, " || "),
        }
    }

    /// Returns the command in a form that shell operators treat as a unit.
    fn operand(&self) -> String {
        match self {
            Self::Shell(command) => format!("(\n{command}\n)"),
            Self::Matches { .. } | Self::Not(_) | Self::All(_) | Self::Any(_) => {
                format!("{{ {}; }}", self.command())
            }
            _ => self.command(),
        }
    }

    pub(super) fn task(&self) -> Task {
        self.native_task().unwrap_or_else(|| Task::shell(&self.command()))
    }

    /// Returns `None` if the condition needs a program, for example for TLS or to resolve a name.
    fn native_task(&self) -> Option<Task> {
        Some(match self {
            Self::Exists(path) => Task::file_test("-e", path),
            Self::Matches { path, pattern } => Task::call("check_lines", [path, pattern]),
            Self::SameContent(one, other) => Task::call("check_copy", [one, other]),
            Self::HasAddress(address) => Task::call("check_address", [address]),
            Self::Listening(port) => Task::call("check_listener", [port]),
            Self::Tcp { server, seconds } => {
                let server: SocketAddrV4 = server.parse().ok()?;
                Task::call("check_server", [&server.ip().to_string(), &server.port().to_string(), seconds])
            }
            Self::Http { url, seconds, .. } => http_task(url, seconds)?,
            Self::Image(image) => docker::has_image_task(image),
            Self::Not(inner) => inner.task().negated(),
            Self::All(parts) => parts.iter().map(Self::task).reduce(|first, next| first.and(&next))?,
            Self::Any(parts) => parts.iter().map(Self::task).reduce(|first, next| first.or(&next))?,
            Self::Shell(_) | Self::Unit { .. } | Self::Query(_) => return None,
        })
    }
}

fn http_task(url: &str, seconds: &str) -> Option<Task> {
    let url = UrlParts::split(url).filter(|url| url.scheme == "http" && url.user.is_none())?;
    let (address, port): (Ipv4Addr, u16) = (url.host.parse().ok()?, url.port.unwrap_or("80").parse().ok()?);
    let target = url.target.strip_prefix('/').unwrap_or(url.target);
    let request = format!("GET /{target} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n\r\n", url.authority);
    Some(Task::call("check_server", [&address.to_string(), &port.to_string(), seconds, &request]))
}
