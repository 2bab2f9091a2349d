//! Errors and warnings about the user's files, each with a code, a location and a suggested fix.
//!
//! `report::problems` renders them.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use crate::base::fix::Fix;
use crate::base::hint::{Edit, Hint};
use crate::base::span::{Source, SourceLocation};

/// The maximum number of problems reported in one run. Further problems are not counted.
pub const MAX_PROBLEMS: usize = 50;
/// The maximum length of a message or hint in characters. Both may quote arbitrarily long input.
const MAX_MESSAGE_CHARS: usize = 800;

fn truncate_message(text: String) -> String {
    match text.char_indices().nth(MAX_MESSAGE_CHARS) {
        Some((at, _)) => format!("{}…", &text[..at]),
        None => text,
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    Error,
    Warning,
}

/// An error or warning in a file. The first label is the primary location.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// The stable code that identifies the kind of problem, such as `HAC-E021`.
    pub code: &'static str,
    pub severity: Severity,
    /// The description, including the offending value, without a final period.
    pub message: String,
    /// The suggested fix, such as a value to write or a command to run.
    pub help: Option<String>,
    /// The edit that `help` proposes, if the hint spells one out.
    pub fix: Option<Box<Fix>>,
    /// The edit of a rule's hint, which becomes `fix` once the inventory has located it.
    pub edit: Option<Box<Edit>>,
    pub labels: Vec<(Range<usize>, String)>,
    pub source: Arc<Source>,
}

impl Problem {
    pub fn error(
        source: &Arc<Source>,
        code: &'static str,
        span: Range<usize>,
        message: impl Into<String>,
    ) -> Self {
        Self {
            code,
            severity: Severity::Error,
            message: truncate_message(message.into()),
            help: None,
            fix: None,
            edit: None,
            labels: vec![(span, String::new())],
            source: Arc::clone(source),
        }
    }

    /// Returns the error for a file that cannot be read. Its span is empty.
    pub fn unread(name: String, why: &std::io::Error) -> Self {
        let message = format!("cannot read {name}: {why}");
        Self::error(&Source::new(name, ""), "HAC-E004", 0..0, message)
            .help("replace the path with a regular file that the current user can read, or remove it")
    }

    #[must_use]
    pub fn warning(mut self) -> Self {
        self.severity = Severity::Warning;
        self
    }

    /// Sets the text of the primary label.
    #[must_use]
    pub fn label(mut self, text: impl Into<String>) -> Self {
        if let Some(first) = self.labels.first_mut() {
            first.1 = text.into();
        }
        self
    }

    /// Adds a secondary label, such as the other of two conflicting values.
    #[must_use]
    pub fn also(mut self, span: Range<usize>, text: impl Into<String>) -> Self {
        self.labels.push((span, text.into()));
        self
    }

    /// Sets the hint, and discards the fix of the previous hint.
    #[must_use]
    pub fn help(mut self, hint: impl Into<Hint>) -> Self {
        let Hint { text, edit } = hint.into();
        self.help = Some(truncate_message(text));
        self.edit = edit.map(Box::new);
        self.fix = None;
        self
    }

    /// Sets the edit that the hint proposes. Call it after [`Problem::help`].
    #[must_use]
    pub fn fix(mut self, fix: impl Into<Option<Fix>>) -> Self {
        self.fix = fix.into().map(Box::new);
        self
    }

    /// Returns the same problem in a single file, if its source joins two files. A label in the other file
    /// becomes part of the message.
    #[must_use]
    pub fn resolved(&self) -> Self {
        if self.source.parts.is_none() {
            return self.clone();
        }
        let mut problem =
            Self { source: self.location().resolved().source, labels: Vec::new(), ..self.clone() };
        for (span, text) in &self.labels {
            let location = SourceLocation { source: Arc::clone(&self.source), span: span.clone() }.resolved();
            if Arc::ptr_eq(&location.source, &problem.source) {
                problem.labels.push((location.span, text.clone()));
            } else {
                problem.message.push_str(&format!(" ({location}: {text})"));
            }
        }
        let fix = self.fix.as_deref().and_then(|fix| {
            let location =
                SourceLocation { source: Arc::clone(&self.source), span: fix.span.clone() }.resolved();
            Arc::ptr_eq(&location.source, &problem.source).then(|| Fix { span: location.span, ..fix.clone() })
        });
        problem.fix(fix)
    }

    pub fn location(&self) -> SourceLocation {
        let span = self.labels.first().map_or(0..0, |(span, _)| span.clone());
        SourceLocation { source: Arc::clone(&self.source), span }
    }
}

impl fmt::Display for Problem {
    /// Formats the problem as `cluster.toml:31:12: error[HAC-E021]: message`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let severity = match self.severity {
            Severity::Error => "error",
            Severity::Warning => "warning",
        };
        write!(f, "{}: {severity}[{}]: {}", self.location(), self.code, self.message)
    }
}

/// The problems of one run, sorted by location. There are between 1 and [`MAX_PROBLEMS`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
pub struct Problems(pub Vec<Problem>);

impl From<Problem> for Problems {
    fn from(problem: Problem) -> Self {
        Self(vec![problem])
    }
}

impl Problems {
    /// Returns `Err` if any of `problems` is an error, and the warnings otherwise.
    pub fn check(mut problems: Vec<Problem>) -> Result<Vec<Problem>, Self> {
        let start = |p: &Problem| p.labels.first().map_or(0, |(span, _)| span.start);
        problems.sort_by(|a, b| (&a.source.name, start(a), a.code).cmp(&(&b.source.name, start(b), b.code)));
        if problems.iter().any(|p| p.severity == Severity::Error) {
            // If there are too many problems to report, drop the warnings first, so that they do not displace
            // errors.
            if problems.len() > MAX_PROBLEMS {
                problems.retain(|p| p.severity == Severity::Error);
            }
            problems.truncate(MAX_PROBLEMS);
            Err(Self(problems))
        } else {
            Ok(problems)
        }
    }
}
