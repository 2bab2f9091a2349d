//! Prepares the source lines that miette shows in an error report. The lines are sanitized and cut to the
//! width of the report, and keep their original line and column numbers.

use std::ops::Range;

use console::measure_text_width as width_of;
use miette::{LabeledSpan, MietteError, MietteSpanContents, SourceCode, SourceSpan, SpanContents};

use super::excerpt::excerpt_line;
use super::sanitize::{sanitize_line, sanitize_preserving_offsets};
use crate::base::problem::Problem;
use crate::base::span::Source;

/// The width of miette's left margin without the line number, plus one column for a mark at the end of the
/// line.
const GUTTER_WIDTH: usize = 5;
/// The width of the `╰── ` prefix that miette draws before a label's text in an error report.
const POINTER_WIDTH: usize = 4;
/// The minimum width of a label's text. The source line is shortened if the label would get less space.
const MIN_LABEL_WIDTH: usize = 12;
/// The maximum width of a snippet's header, not counting the file name and the line number.
const HEADER_WIDTH: usize = 9;

/// The displayed lines of one problem.
#[derive(Debug, Default)]
pub(super) struct Snippets {
    name: String,
    /// The excerpts of all displayed lines, each ending in a newline. `lines` and `labels` hold offsets into
    /// this text.
    text: String,
    /// The lines in order, each with its number in the file.
    lines: Vec<(usize, Range<usize>)>,
    /// The labels, each with its line and column in the file.
    labels: Vec<(LabeledSpan, (usize, usize))>,
}

impl Snippets {
    /// Collects the labelled lines. A single label also gets one line of context on each side.
    pub(super) fn new(problem: &Problem, width: usize) -> Self {
        let source = &*problem.source;
        let mut labels: Vec<_> = problem.labels.iter().enumerate().collect();
        labels.sort_by_key(|(_, (span, _))| span.start);
        // There may be no line to show, because an unreadable file has an empty source text.
        let Some((_, (last, _))) = labels.last().filter(|_| !source.text.is_empty()) else {
            return Self::default();
        };
        let digits = (source.line_column(last.start).0 + 1).to_string().len();
        let width = width - digits - GUTTER_WIDTH;
        let name = sanitize_line(&sanitize_preserving_offsets(&source.name));
        let name = truncate_start(&name, width.saturating_sub(digits + HEADER_WIDTH));
        let mut snippets = Self { name, ..Self::default() };
        let (before, after) =
            if labels.len() == 1 { neighboring_lines(&source.text, last.start) } else { (None, None) };
        snippets.add_context(source, before, width);
        for (index, label) in labels {
            snippets.add_label(source, label, index == 0, width);
        }
        snippets.add_context(source, after, width);
        snippets
    }

    pub(super) fn labels(&self) -> impl Iterator<Item = LabeledSpan> {
        self.labels.iter().map(|(label, _)| label.clone())
    }

    fn add_context(&mut self, source: &Source, start: Option<usize>, width: usize) {
        if let Some(start) = start {
            let excerpt = excerpt_line(&source.text, &(start..start), width);
            self.add_line(source.line_column(start).0, &excerpt.text);
        }
    }

    fn add_label(&mut self, source: &Source, label: &(Range<usize>, String), is_primary: bool, width: usize) {
        let (span, text) = (&label.0, sanitize_line(&label.1));
        let excerpt_with_space = |max_width| {
            let excerpt = excerpt_line(&source.text, span, max_width);
            let used = width_of(&excerpt.text[..excerpt.marks.end]) + POINTER_WIDTH;
            (excerpt, width.saturating_sub(used))
        };
        let (mut excerpt, mut space) = excerpt_with_space(width);
        if space < width_of(&text).min(MIN_LABEL_WIDTH) {
            (excerpt, space) = excerpt_with_space(width - POINTER_WIDTH - MIN_LABEL_WIDTH);
        }
        let position = source.line_column(span.start);
        let start = self.add_line(position.0, &excerpt.text) + excerpt.marks.start;
        let span = SourceSpan::from((start, excerpt.marks.len()));
        let text = (!text.is_empty()).then(|| textwrap::fill(&text, space.max(1)));
        let label = if is_primary {
            LabeledSpan::new_primary_with_span(text, span)
        } else {
            LabeledSpan::new_with_span(text, span)
        };
        self.labels.push((label, position));
    }

    /// Appends a source line unless it repeats the previous line, and returns the line's offset in `text`.
    fn add_line(&mut self, number: usize, excerpt: &str) -> usize {
        let line = format!("{excerpt}\n");
        if let Some((last, range)) = self.lines.last()
            && *last == number
            && self.text[range.clone()] == line
        {
            return range.start;
        }
        let start = self.text.len();
        self.text.push_str(&line);
        self.lines.push((number, start..self.text.len()));
        start
    }
}

impl SourceCode for Snippets {
    /// Returns the block of consecutive lines that contains `span`. A span across two blocks is an error,
    /// which makes miette draw a separate box for each block.
    fn read_span<'a>(
        &'a self,
        span: &SourceSpan,
        lines_before: usize,
        _lines_after: usize,
    ) -> Result<Box<dyn SpanContents<'a> + 'a>, MietteError> {
        let runs = self.lines.chunk_by(|(above, _), (below, _)| above + 1 == *below);
        let (number, range, count) = runs
            .filter_map(|run| Some((run.first()?.0, run.first()?.1.start..run.last()?.1.end, run.len())))
            .find(|(_, range, _)| range.contains(&span.offset()) && span.offset() + span.len() < range.end)
            .ok_or(MietteError::OutOfBounds)?;
        // miette requests a label without context lines only to print the label's position in the header.
        let label = self.labels.iter().find(|(label, _)| lines_before == 0 && label.inner() == span);
        let (line, column) = label.map_or((number, 1), |(_, position)| *position);
        let (name, data) = (self.name.clone(), &self.text.as_bytes()[range.clone()]);
        Ok(Box::new(MietteSpanContents::new_named(name, data, range.into(), line - 1, column - 1, count)))
    }
}

/// Returns the start offsets of the lines before and after the line that contains `offset`.
fn neighboring_lines(text: &str, offset: usize) -> (Option<usize>, Option<usize>) {
    let (before, after) = text.split_at(text.floor_char_boundary(offset));
    let previous = before.rfind('\n').map(|end| before[..end].rfind('\n').map_or(0, |at| at + 1));
    let next = after.find('\n').map(|at| before.len() + at + 1);
    (previous, next.filter(|start| *start < text.len()))
}

/// Shortens `text` to `max_width` by dropping its start, which preserves the file name of a path.
fn truncate_start(text: &str, max_width: usize) -> String {
    let count = text.chars().count();
    if width_of(text) <= max_width {
        return text.to_owned();
    }
    let kept: String = text.chars().skip(count - max_width.saturating_sub(1).min(count)).collect();
    format!("…{kept}")
}
