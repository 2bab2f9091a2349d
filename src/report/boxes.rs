//! Draws one problem as a compact box with its message, the relevant source lines and the suggested
//! fix.

use std::ops::Range;

use console::measure_text_width as width_of;
use miette::{SourceCode as _, SourceSpan};

use super::excerpt::{LineExcerpt, excerpt_line};
use super::sanitize::{sanitize_preserving_offsets, sanitize_text};
use super::ui::OutputStyle;
use crate::problem::{Problem, Severity};

/// The maximum height of a box. Larger boxes are hard to read.
const MAX_LINES: usize = 12;
const MAX_WIDTH: usize = 100;
/// The minimum width of a box. A narrower box would leave no space for the source line.
const MIN_WIDTH: usize = 40;

/// The minimum height of a snippet: the location header and one source line.
const MIN_SNIPPET_LINES: usize = 2;

/// A span in the source and its annotation.
type Label = (Range<usize>, String);

/// A source line with the annotation lines below it.
struct AnnotatedLine {
    number: usize,
    text: String,
    marks: Vec<String>,
}

pub(super) fn draw_problem(problem: &Problem, paint: OutputStyle) -> String {
    let width = paint.columns.unwrap_or(MAX_WIDTH).clamp(MIN_WIDTH, MAX_WIDTH);
    let colour = |text: &str| match problem.severity {
        Severity::Error => paint.red(text),
        Severity::Warning => paint.yellow(text),
    };
    let sign = if problem.severity == Severity::Error { "×" } else { "⚠" };
    let mut head = vec![colour(problem.code), String::new()];
    head.extend(wrap_text(&format!("{} ", colour(sign)), 4, &problem.message, width));
    let help = problem.help.iter().flat_map(|help| wrap_text(&paint.cyan("help: "), 8, help, width));
    let help =
        truncate_lines(help.collect(), (MAX_LINES + 1).saturating_sub(MIN_SNIPPET_LINES + head.len()), width);
    let rest = MAX_LINES.saturating_sub(head.len() + help.len());
    // There is no snippet to show if the source is empty, as it is for an unreadable file.
    let snippet =
        if problem.source.text.is_empty() { Vec::new() } else { fit_snippet(problem, paint, width, rest) };
    if head.len() + snippet.len() + help.len() > MAX_LINES {
        head.remove(1);
    }
    let lines: Vec<String> = head.into_iter().chain(snippet).chain(help).collect();
    lines.join("\n") + "\n\n"
}

/// Wraps `text` to `width`. The first line starts with `lead`, and the others are indented by
/// `indent`. A word is split only if it does not fit on a line.
fn wrap_text(lead: &str, indent: usize, text: &str, width: usize) -> Vec<String> {
    let available_width = width - indent;
    let mut lines = vec![String::new()];
    for word in sanitize_text(text).split_whitespace() {
        let mut word: Vec<char> = word.chars().collect();
        while let Some(line) = lines.last_mut() {
            let used = width_of(line);
            let space = usize::from(used > 0);
            let text: String = word.iter().collect();
            if used + space + width_of(&text) <= available_width {
                line.push_str(&" "[..space]);
                line.push_str(&text);
                break;
            }
            if used == 0 {
                // The word is longer than a line. Take as many characters as fit even at double
                // width.
                line.extend(word.drain(..word.len().min(available_width / 2)));
            }
            lines.push(String::new());
        }
    }
    let start = |at: usize| if at == 0 { format!("  {lead}") } else { " ".repeat(indent) };
    lines.iter().enumerate().map(|(at, line)| start(at) + line).collect()
}

/// Draws the snippet within `max_lines`. To make it fit, the context lines are dropped first, then
/// all labels but the first, then the lines below the source line.
///
/// The result may be one line longer, because the caller can drop the blank line above it.
fn fit_snippet(problem: &Problem, paint: OutputStyle, width: usize, max_lines: usize) -> Vec<String> {
    let all = draw_snippet(problem, &problem.labels, paint, width, max_lines);
    if all.len() <= max_lines + 1 {
        return all;
    }
    let mut first = draw_snippet(problem, &problem.labels[..1], paint, width, max_lines);
    first.truncate((max_lines + 1).max(MIN_SNIPPET_LINES));
    first
}

/// Draws the labeled source lines, and adds context lines as long as the result stays within
/// `max_lines`.
fn draw_snippet(
    problem: &Problem,
    labels: &[Label],
    paint: OutputStyle,
    width: usize,
    max_lines: usize,
) -> Vec<String> {
    let text = &problem.source.text;
    let (line, column) = problem.source.line_column(problem.place().span.start);
    let mut labels: Vec<&Label> = labels.iter().collect();
    labels.sort_by_key(|(span, _)| span.start);
    let last = labels.iter().map(|(span, _)| problem.source.line_column(span.start).0).max().unwrap_or(1);
    let start = |label: Option<&&Label>| label.map_or(0, |(span, _)| span.start);
    let label_starts = (start(labels.first()), start(labels.last()));
    let gutter = (last + 1).to_string().len();
    let available_width = width - gutter - 4;
    let mut shown: Vec<AnnotatedLine> = Vec::new();
    for (span, annotation) in labels {
        let number = problem.source.line_column(span.start).0;
        let LineExcerpt { text, marks, .. } = excerpt_line(text, span, available_width);
        let marks = draw_underline(&marks, annotation, available_width, paint);
        match shown.last_mut().filter(|before| before.number == number) {
            Some(before) => before.marks.extend(marks),
            None => shown.push(AnnotatedLine { number, text, marks }),
        }
    }
    let gap = |pair: &[AnnotatedLine]| usize::from(pair[1].number > pair[0].number + 1);
    let used: usize = shown.iter().map(|line| 1 + line.marks.len()).sum::<usize>()
        + shown.windows(2).map(gap).sum::<usize>()
        + 2;
    add_context_lines(text, label_starts, &mut shown, available_width, max_lines.saturating_sub(used));

    let name = sanitize_text(&sanitize_preserving_offsets(&problem.source.name));
    let at = format!(":{line}:{column}");
    let name = truncate_start(&name, available_width.saturating_sub(at.len() + 2));
    let blank = " ".repeat(gutter);
    let mut lines = vec![format!(" {blank} ╭─[{name}{at}]")];
    let mut before = None;
    for AnnotatedLine { number, text, marks } in shown {
        if before.is_some_and(|before| number > before + 1) {
            lines.push(format!(" {blank} ⋮"));
        }
        before = Some(number);
        lines.push(format!(" {} │ {text}", paint.dim(&format!("{number:>gutter$}"))));
        lines.extend(marks.into_iter().map(|mark| format!(" {blank} · {mark}")));
    }
    lines.push(format!(" {blank} ╰────"));
    lines
}

/// Draws the underline for a span with its annotation, which goes on the same line if it fits.
fn draw_underline(
    marks: &Range<usize>,
    annotation: &str,
    available_width: usize,
    paint: OutputStyle,
) -> Vec<String> {
    let line = if marks.is_empty() { "▲".to_owned() } else { "─".repeat(marks.len()) };
    let mark = format!("{}{}", " ".repeat(marks.start), paint.red(&line));
    let sanitized = sanitize_text(annotation);
    if sanitized.is_empty() {
        return vec![mark];
    }
    if marks.end.max(marks.start + 1) + 1 + width_of(&sanitized) <= available_width {
        return vec![format!("{mark} {sanitized}")];
    }
    let shortened = truncate_start(&sanitized, available_width);
    vec![mark, format!("{}{shortened}", " ".repeat(marks.start.min(available_width - width_of(&shortened))))]
}

/// Returns the number and start offset of each line from `before` lines before the offset `at` to
/// `after` lines after it, as miette splits the source.
fn lines_at(text: &str, at: usize, before: usize, after: usize) -> Vec<(usize, usize)> {
    let Ok(read) = text.read_span(&SourceSpan::from((at, 0)), before, after) else { return Vec::new() };
    let mut start = read.span().offset();
    let lines = read.data().split_inclusive(|byte| *byte == b'\n').zip(read.line() + 1..);
    let line = |(line, number): (&[u8], usize)| {
        start += line.len();
        (number, start - line.len())
    };
    lines.map(line).collect()
}

/// Adds the line before the first label and the line after the last label, using at most `spare`
/// lines. `label_starts` holds the start offsets of those two labels.
fn add_context_lines(
    text: &str,
    label_starts: (usize, usize),
    shown: &mut Vec<AnnotatedLine>,
    available_width: usize,
    spare: usize,
) {
    let line = |(number, start): (usize, usize)| AnnotatedLine {
        number,
        text: excerpt_line(text, &(start..start), available_width).text,
        marks: Vec::new(),
    };
    let Some((first, last)) = shown.first().zip(shown.last()).map(|(a, b)| (a.number, b.number)) else {
        return;
    };
    let found = |candidates: Vec<(usize, usize)>, number| {
        candidates.into_iter().find(|candidate| candidate.0 == number)
    };
    let before =
        (spare > 0).then(|| found(lines_at(text, label_starts.0, 1, 0), first - 1)).flatten().map(line);
    let spare = spare - usize::from(before.is_some());
    let after =
        (spare > 0).then(|| found(lines_at(text, label_starts.1, 0, 1), last + 1)).flatten().map(line);
    shown.extend(after);
    if let Some(before) = before {
        shown.insert(0, before);
    }
}

/// Keeps the first `max_lines` lines and, if any were dropped, ends the last line with an ellipsis.
fn truncate_lines(mut lines: Vec<String>, max_lines: usize, width: usize) -> Vec<String> {
    if lines.len() > max_lines {
        lines.truncate(max_lines.max(1));
        if let Some(last) = lines.last_mut() {
            *last = last.chars().take(width - 1).chain(['…']).collect();
        }
    }
    lines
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
