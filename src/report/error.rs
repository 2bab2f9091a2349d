//! Exit codes, and the error type that every command returns.

use std::io;

use serde_json::{Value, json};

use crate::base::format_version::{NewerFormat, UPGRADE_HINT};
use crate::base::problem::{self, Problem, Problems};
use crate::exec::{ApplyError, HostError};
use crate::plan::{OutdatedSecrets, UnmatchedPattern};
use crate::report::problems;
use crate::report::sanitize::sanitize_text;
use crate::report::text::push_line;
use crate::report::ui::OutputStyle;
use crate::secrets::{SecretsError, recover_hint};

/// The exit status of a command. If several apply, the variant that is declared later takes
/// precedence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exit {
    /// The command succeeded and found nothing to report.
    Clean,
    /// `drift-check` found only configuration that has not been applied yet.
    Pending,
    /// There are changes (`plan --detailed-exitcode`), drift was found, or the cluster is
    /// unhealthy.
    Differs,
    /// A host is unreachable or could not be probed completely.
    Unreachable,
    /// The command failed, for example because of invalid usage, invalid configuration or a held
    /// lock.
    Error,
    /// The run stopped between two steps, and the next run resumes from there.
    Interrupted,
    /// The user pressed Ctrl-C a second time.
    Aborted,
}

impl Exit {
    pub fn code(self) -> u8 {
        match self {
            Self::Clean => 0,
            Self::Error => 1,
            Self::Differs => 2,
            Self::Pending => 3,
            Self::Unreachable => 4,
            Self::Interrupted => 5,
            Self::Aborted => 130,
        }
    }
}

/// The category of a failure, which `--json` reports as `reason`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    Usage,
    /// The inventory, a playbook or a template is invalid.
    Configuration,
    Secrets,
    /// No host is reachable.
    Unreachable,
    /// No host is usable, and at least one presents an untrusted host key.
    HostKey,
    /// The operation would do harm, such as losing quorum or trusting an unconfirmed host key.
    Unsafe,
    /// The hosts belong to more than one cluster.
    SplitBrain,
    Locked,
    /// The hosts or the configuration have changed since the plan was made.
    StalePlan,
    /// An operation failed on a host.
    Host,
    /// Files that hacluster does not manage would be overwritten.
    Foreign,
    /// The user did not confirm the operation.
    Declined,
    /// The process reading the output closed the pipe.
    BrokenPipe,
    /// The stored data was written by a newer release of hacluster.
    NewerFormat,
    Internal,
}

impl Reason {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Usage => "usage",
            Self::Configuration => "configuration",
            Self::Secrets => "secrets",
            Self::Unreachable => "unreachable",
            Self::HostKey => "host_key",
            Self::Unsafe => "unsafe",
            Self::SplitBrain => "split_brain",
            Self::Locked => "locked",
            Self::StalePlan => "stale_plan",
            Self::Host => "host",
            Self::Foreign => "foreign_file",
            Self::Declined => "declined",
            Self::BrokenPipe => "broken_pipe",
            Self::NewerFormat => "newer_format",
            Self::Internal => "internal",
        }
    }
}

/// The error that ends a command, in the form shown to the user.
#[derive(Debug)]
pub struct Failure {
    pub reason: Reason,
    /// The error message, in lower case and without a final period.
    pub message: String,
    pub problems: Vec<Problem>,
    /// Suggested next actions, one sentence each.
    pub hints: Vec<String>,
}

impl Failure {
    pub fn new(reason: Reason, message: impl Into<String>) -> Self {
        Self { reason, message: message.into(), problems: Vec::new(), hints: Vec::new() }
    }

    /// Returns the failure of an operation on `host`.
    pub fn on_host(host: &str, cause: impl std::fmt::Display) -> Self {
        Self::new(Reason::Host, format!("{host}: {cause}"))
    }

    #[must_use]
    pub fn hint(mut self, text: impl Into<String>) -> Self {
        self.hints.push(text.into());
        self
    }

    pub fn exit(&self) -> Exit {
        match self.reason {
            Reason::BrokenPipe => Exit::Clean,
            Reason::Unreachable | Reason::HostKey => Exit::Unreachable,
            _ => Exit::Error,
        }
    }

    /// Renders the problems, the message and the hints for the terminal.
    pub fn text(&self, paint: OutputStyle) -> String {
        let mut text = String::new();
        if !self.message.is_empty() {
            push_line(&mut text, &format!("{} {}", paint.red("error:"), sanitize_text(&self.message)));
        }
        for hint in &self.hints {
            push_line(&mut text, &format!("{} {}", paint.cyan("hint:"), sanitize_text(hint)));
        }
        problems::text(&self.problems, paint) + &paint.wrap(&text)
    }

    /// Returns the `--json` records: one for each problem, then one for the error itself.
    pub fn json(&self) -> Vec<Value> {
        let error = json!({
            "type": "error",
            "cause": self.reason.as_str(),
            "exit_code": self.exit().code(),
            "message": self.message,
            "hints": self.hints,
        });
        self.problems.iter().map(problems::json).chain([error]).collect()
    }
}

impl From<HostError> for Failure {
    fn from(error: HostError) -> Self {
        Self::on_host(&error.host, error.cause)
    }
}

impl From<ApplyError> for Failure {
    fn from(error: ApplyError) -> Self {
        match error {
            ApplyError::Locked(busy) => Self::new(Reason::Locked, busy.to_string()),
            ApplyError::Problems(problems) => problems.into(),
            ApplyError::SplitBrain(_) => Self::new(Reason::SplitBrain, error.to_string()),
            ApplyError::UnmanagedFiles(_) => Self::new(Reason::Foreign, error.to_string()),
            ApplyError::StalePlan(_) => Self::new(Reason::StalePlan, error.to_string()),
            ApplyError::Outdated(outdated) => outdated.into(),
            ApplyError::NoLock { .. } => Self::new(Reason::Unreachable, error.to_string()),
            ApplyError::Journal(_) => Self::new(Reason::Internal, error.to_string()),
        }
    }
}

impl From<Problems> for Failure {
    fn from(Problems(problems): Problems) -> Self {
        let errors = problems.iter().filter(|p| p.severity == problem::Severity::Error).count();
        let message = match errors {
            1 => "1 problem".to_owned(),
            problem::MAX_PROBLEMS.. => format!("at least {errors} problems"),
            _ => format!("{errors} problems"),
        };
        Self { problems, ..Self::new(Reason::Configuration, message) }
    }
}

impl From<clap::Error> for Failure {
    /// Uses the first paragraph of clap's error as the message and the others as hints.
    fn from(error: clap::Error) -> Self {
        let text = error.to_string();
        let mut parts = text.split("\n\n").map(str::trim).filter(|part| !part.is_empty());
        let first = parts.next().unwrap_or_default();
        let failure = Self::new(Reason::Usage, first.trim_start_matches("error: "));
        parts.fold(failure, Self::hint)
    }
}

impl From<UnmatchedPattern> for Failure {
    fn from(unknown: UnmatchedPattern) -> Self {
        Self::new(Reason::Usage, unknown.message).hint(unknown.hint)
    }
}

impl From<OutdatedSecrets> for Failure {
    fn from(outdated: OutdatedSecrets) -> Self {
        Self::new(Reason::Secrets, outdated.to_string()).hint(outdated.hint()).hint(recover_hint())
    }
}

impl From<NewerFormat> for Failure {
    fn from(error: NewerFormat) -> Self {
        Self::new(Reason::NewerFormat, error.to_string()).hint(UPGRADE_HINT)
    }
}

impl From<SecretsError> for Failure {
    fn from(error: SecretsError) -> Self {
        let is_newer = matches!(error, SecretsError::NewerFormat(_));
        let failure =
            Self::new(if is_newer { Reason::NewerFormat } else { Reason::Secrets }, error.to_string());
        error.hints().into_iter().fold(failure, Self::hint)
    }
}

/// Converts an error in a built-in report template. Errors in user templates are reported as
/// problems with a location instead.
impl From<minijinja::Error> for Failure {
    fn from(error: minijinja::Error) -> Self {
        Self::new(Reason::Internal, format!("cannot render the report: {error:#}"))
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Self::new(Reason::BrokenPipe, ""),
            _ => Self::new(Reason::Internal, format!("cannot write output: {error}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The precedence of exit codes is 130 > 5 > 1 > 4 > 2 > 3 > 0.
    #[test]
    fn exit_codes_are_ordered_by_precedence() {
        let all = [130, 5, 1, 4, 2, 3, 0];
        let mut exits = [
            Exit::Clean,
            Exit::Differs,
            Exit::Aborted,
            Exit::Error,
            Exit::Pending,
            Exit::Interrupted,
            Exit::Unreachable,
        ];
        exits.sort_unstable();
        exits.reverse();
        assert_eq!(exits.map(Exit::code), all);
    }

    #[test]
    fn a_broken_pipe_is_not_a_failure() {
        let broken = Failure::from(io::Error::from(io::ErrorKind::BrokenPipe));
        assert_eq!(broken.exit(), Exit::Clean);
        let other = Failure::from(io::Error::other("disk full"));
        assert_eq!((other.exit(), other.json()[0]["cause"].as_str()), (Exit::Error, Some("internal")));
    }
}
