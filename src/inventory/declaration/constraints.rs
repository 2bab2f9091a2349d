//! The range, uniqueness, dependency and runtimes that a setting declares beside its type.

use serde::Deserialize;
use serde_json::Value as Json;

/// The lowest port on which a service can listen without root.
const FIRST_UNPRIVILEGED_PORT: u64 = 1024;

/// A way to run applications.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Runtime {
    All,
    Docker,
    Kubernetes,
    Nomad,
}

impl Runtime {
    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::All => "all runtimes",
            Self::Docker => "Docker nodes",
            Self::Kubernetes => "Kubernetes",
            Self::Nomad => "Nomad",
        }
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Constraints {
    pub(super) min: Option<u64>,
    pub(super) max: Option<u64>,
    pub(super) is_unique: bool,
    /// Another setting of the table, which must be set if this one is.
    pub(super) requires: Option<&'static str>,
    /// The runtimes that implement the setting, or `None` if its table does not distinguish them.
    pub(in crate::inventory) runtimes: Option<Vec<Runtime>>,
}

impl Constraints {
    pub(crate) fn allows(&self, runtime: Runtime) -> bool {
        self.runtimes.as_ref().is_none_or(|list| list.contains(&runtime) || list.contains(&Runtime::All))
    }

    /// Returns `doc` followed by the range and the runtimes.
    pub(super) fn document(&self, doc: &str) -> String {
        let runtimes =
            self.runtimes.as_ref().filter(|list| !list.is_empty() && !list.contains(&Runtime::All));
        let titles = runtimes.map(|list| list.iter().map(|runtime| runtime.title()).collect::<Vec<_>>());
        let runtimes = titles.map(|titles| format!("only on {}", titles.join(" and ")));
        [Some(doc.to_owned()), self.range(), runtimes].into_iter().flatten().collect::<Vec<_>>().join("; ")
    }

    fn range(&self) -> Option<String> {
        match (self.min, self.max) {
            (Some(min), Some(max)) => Some(format!("from {min} to {max}")),
            (Some(min), None) => Some(format!("at least {min}")),
            (None, max) => max.map(|max| format!("at most {max}")),
        }
    }

    /// Returns the rule that `value`, of the setting type `kind`, violates by its size.
    pub(super) fn range_error(&self, value: &Json, kind: &str) -> Option<String> {
        let allowed = self.min.unwrap_or(0)..=self.max.unwrap_or(u64::MAX);
        let number = value.as_u64().filter(|number| !allowed.contains(number))?;
        Some(match kind {
            "port" if self.min == Some(FIRST_UNPRIVILEGED_PORT) && number < FIRST_UNPRIVILEGED_PORT => {
                "ports below 1024 require root, and the service runs as an unprivileged user".to_owned()
            }
            "milliseconds" | "seconds" | "minutes" | "hours" | "days" => {
                format!("the number of {kind} must be {}", self.range()?)
            }
            _ => format!("the value must be {}", self.range()?),
        })
    }
}
