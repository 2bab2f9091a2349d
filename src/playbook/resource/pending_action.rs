//! A restart or reload that a service still needs, and its stored form.
//!
//! Ledgers, saved plans and JSON output keep it as text in the field `configuration`. Only this file knows that text.

use std::fmt;

use super::change::FieldChange;

pub(super) const CONFIGURATION: &str = "configuration";

const PENDING: &str = "owes a ";
const CURRENT_AFTER: &str = "current, after ";
const STARTED_WITH: &str = "it was started with ";
const UPDATED_TO: &str = " was updated to ";
const AFTER_START: &str = " after it started";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServiceAction {
    Restart,
    Reload,
}

/// A reason for a restart other than changed configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RestartReason<'a> {
    PackageUpdate {
        package: &'a str,
        version: &'a str,
    },
    /// Someone started the server by hand, with these options.
    StartOptions(&'a str),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PendingAction<'a> {
    pub action: ServiceAction,
    pub reason: Option<RestartReason<'a>>,
    /// The id of the planned change that will require the action.
    pub after: Option<&'a str>,
}

impl ServiceAction {
    pub fn name(self) -> &'static str {
        match self {
            Self::Restart => "restart",
            Self::Reload => "reload",
        }
    }

    /// Reads a node's marker. A restart is safe to assume, because it includes a reload.
    pub(super) fn from_marker(word: &str) -> Self {
        if word == "reload" { Self::Reload } else { Self::Restart }
    }

    /// Returns the change that requests this action because of the planned change `source`.
    pub(crate) fn after_change(self, source: &str) -> FieldChange {
        FieldChange {
            name: CONFIGURATION.to_owned(),
            from: self.to_field(None),
            to: format!("{CURRENT_AFTER}{source}"),
        }
    }

    pub(crate) fn to_field(self, reason: Option<RestartReason<'_>>) -> String {
        let reason = reason.map_or_default(|reason| format!(": {reason}"));
        format!("{PENDING}{}{reason}", self.name())
    }
}

impl<'a> RestartReason<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        text.strip_prefix(STARTED_WITH).map(Self::StartOptions).or_else(|| {
            let (package, version) = text.strip_suffix(AFTER_START)?.split_once(UPDATED_TO)?;
            Some(Self::PackageUpdate { package, version })
        })
    }
}

impl fmt::Display for RestartReason<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::PackageUpdate { package, version } => {
                write!(f, "{package}{UPDATED_TO}{version}{AFTER_START}")
            }
            Self::StartOptions(options) => write!(f, "{STARTED_WITH}{options}"),
        }
    }
}

impl<'a> PendingAction<'a> {
    /// Reads the value of the field `configuration`.
    pub fn from_field(value: &'a str) -> Option<Self> {
        let text = value.strip_prefix(PENDING)?;
        let (word, reason) = text.split_once(": ").unwrap_or((text, ""));
        Some(Self {
            action: ServiceAction::from_marker(word),
            reason: RestartReason::parse(reason),
            after: None,
        })
    }

    pub fn of(field: &'a FieldChange) -> Option<Self> {
        let pending = Self::from_field(&field.from).filter(|_| field.name == CONFIGURATION)?;
        Some(Self { after: field.to.strip_prefix(CURRENT_AFTER), ..pending })
    }

    pub fn among(fields: &'a [FieldChange]) -> Option<Self> {
        fields.iter().find_map(Self::of)
    }

    pub fn is_restart(self) -> bool {
        self.action == ServiceAction::Restart
    }

    /// Returns the package whose planned or past update requires the action.
    pub fn updated_package(self) -> Option<&'a str> {
        match self.reason {
            Some(RestartReason::PackageUpdate { package, .. }) => Some(package),
            _ => Some(self.after?.split_once("/package:")?.1),
        }
    }
}

impl fmt::Display for PendingAction<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.action.name())?;
        self.reason.map_or(Ok(()), |reason| write!(f, ": {reason}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_forms_never_change() {
        let update = RestartReason::PackageUpdate { package: "a", version: "1:2" };
        for (action, reason, stored) in [
            (ServiceAction::Reload, None, "owes a reload"),
            (ServiceAction::Restart, Some(update), "owes a restart: a was updated to 1:2 after it started"),
            (
                ServiceAction::Restart,
                Some(RestartReason::StartOptions("a=b: c")),
                "owes a restart: it was started with a=b: c",
            ),
        ] {
            assert_eq!(action.to_field(reason), stored);
            assert_eq!(
                PendingAction::from_field(stored),
                Some(PendingAction { action, reason, after: None })
            );
        }
    }
}
