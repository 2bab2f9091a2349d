//! Constructors of the errors and warnings about a Compose project.

use crate::base::problem::Problem;
use crate::base::span::SourceLocation;

pub(super) fn error(at: &SourceLocation, code: &'static str, message: impl Into<String>) -> Problem {
    Problem::error(&at.source, code, at.span.clone(), message)
}

pub(super) fn warning(at: &SourceLocation, code: &'static str, message: impl Into<String>) -> Problem {
    error(at, code, message).warning()
}

/// Returns the error for text that Compose would refuse.
pub(super) fn invalid(at: &SourceLocation, message: impl Into<String>) -> Problem {
    error(at, "HAC-E440", message)
}

/// Returns the error for a file that cannot be sent to the nodes.
pub(super) fn unsendable(at: &SourceLocation, message: impl Into<String>) -> Problem {
    error(at, "HAC-E441", message)
}

/// Turns an error into the warning with the same number.
pub(super) fn as_warning(problem: Problem) -> Problem {
    let code = match problem.code {
        "HAC-E440" => "HAC-W440",
        "HAC-E441" => "HAC-W441",
        "HAC-E442" => "HAC-W442",
        "HAC-E444" => "HAC-W444",
        other => other,
    };
    Problem { code, ..problem }.warning()
}
