//! Renders a problem with miette's graphical report handler.

use std::fmt::Display;

use miette::{Diagnostic, GraphicalReportHandler, GraphicalTheme, LabeledSpan, SourceCode};
use textwrap::{WordSeparator, WordSplitter};

use super::sanitize::sanitize_line;
use super::snippet::Snippets;
use super::ui::OutputStyle;
use crate::base::problem::{Problem, Severity};

const MAX_WIDTH: usize = 100;
/// The minimum width of an error report. A narrower report would leave no space for the source line.
const MIN_WIDTH: usize = 40;

/// A problem with control characters removed from its texts, because miette prints texts unfiltered.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
struct ProblemDiagnostic {
    code: &'static str,
    severity: Severity,
    message: String,
    help: Option<String>,
    snippets: Snippets,
}

impl Diagnostic for ProblemDiagnostic {
    fn code<'a>(&'a self) -> Option<Box<dyn Display + 'a>> {
        Some(Box::new(self.code))
    }

    fn severity(&self) -> Option<miette::Severity> {
        Some(match self.severity {
            Severity::Error => miette::Severity::Error,
            Severity::Warning => miette::Severity::Warning,
        })
    }

    fn help<'a>(&'a self) -> Option<Box<dyn Display + 'a>> {
        Some(Box::new(self.help.as_ref()?))
    }

    fn source_code(&self) -> Option<&dyn SourceCode> {
        Some(&self.snippets)
    }

    fn labels(&self) -> Option<Box<dyn Iterator<Item = LabeledSpan> + '_>> {
        Some(Box::new(self.snippets.labels()))
    }
}

/// Renders `problem`, followed by a blank line. The caller must have redacted the problem's source.
pub(super) fn render_problem(problem: &Problem, paint: OutputStyle) -> String {
    let width = paint.columns.unwrap_or(MAX_WIDTH).clamp(MIN_WIDTH, MAX_WIDTH);
    let diagnostic = ProblemDiagnostic {
        code: problem.code,
        severity: problem.severity,
        message: sanitize_line(&problem.message),
        help: problem.help.as_deref().map(sanitize_line),
        snippets: Snippets::new(problem, width),
    };
    let theme = if paint.has_color { GraphicalTheme::unicode() } else { GraphicalTheme::unicode_nocolor() };
    // miette leaves a margin of two columns. By default it also breaks flags and paths at `-` and `/`.
    let handler = GraphicalReportHandler::new_themed(theme)
        .with_width(width + 2)
        .with_word_separator(WordSeparator::AsciiSpace)
        .with_word_splitter(WordSplitter::NoHyphenation);
    let mut text = String::new();
    if handler.render_report(&mut text, &diagnostic).is_err() {
        text = sanitize_line(&problem.to_string()) + "\n";
    }
    text + "\n"
}
