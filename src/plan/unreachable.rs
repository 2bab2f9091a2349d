//! The reasons why a host cannot take part in a run.

use serde::Serialize;

/// The way in which connecting to or probing a host failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum UnreachableKind {
    /// The connection could not be established, or it was lost.
    #[serde(rename = "no_response")]
    Silent,
    /// This machine has no route to the host, so the host's state is unknown.
    NoRoute,
    /// A jump host on the route is unusable, so the host's state is unknown.
    #[serde(rename = "jump_host_failed")]
    Behind,
    /// The host presented an untrusted host key, which indicates a reinstalled host or a
    /// man-in-the-middle attack.
    #[serde(rename = "untrusted_host_key")]
    Untrusted,
    /// The host responded but accepted none of the keys for the SSH user.
    #[serde(rename = "authentication_failed")]
    Refused,
    /// The SSH user can log in but cannot become root.
    NoRoot,
    /// The login succeeded, but the host's response could not be parsed.
    #[serde(rename = "invalid_response")]
    Unreadable,
}

impl UnreachableKind {
    pub const ALL: [Self; 7] = [
        Self::Silent,
        Self::NoRoute,
        Self::Behind,
        Self::Untrusted,
        Self::Refused,
        Self::NoRoot,
        Self::Unreadable,
    ];

    /// Returns the phrase that follows a host name in a message.
    pub fn singular_phrase(self) -> &'static str {
        match self {
            Self::Silent => "is unreachable",
            Self::NoRoute => "cannot be reached from this machine",
            Self::Behind => "cannot be reached through its jump host",
            Self::Untrusted => "presents an untrusted host key",
            Self::Refused => "rejects every SSH key offered",
            Self::NoRoot => "denies root access",
            Self::Unreadable => "returns output that cannot be parsed",
        }
    }

    /// Returns the phrase that follows a number of hosts in a message.
    pub fn plural_phrase(self) -> &'static str {
        match self {
            Self::Silent => "are unreachable",
            Self::NoRoute => "cannot be reached from this machine",
            Self::Behind => "cannot be reached through their jump host",
            Self::Untrusted => "present an untrusted host key",
            Self::Refused => "reject every SSH key offered",
            Self::NoRoot => "deny root access",
            Self::Unreadable => "return output that cannot be parsed",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Unreachable {
    pub kind: UnreachableKind,
    /// A message that states what failed, where it failed, and how to fix it.
    pub why: String,
}

impl From<String> for Unreachable {
    fn from(why: String) -> Self {
        Self { kind: UnreachableKind::Silent, why }
    }
}
