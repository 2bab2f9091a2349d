//! Draws one problem as a compact box with its message, the relevant source lines and the suggested
//! fix.

use std::ops::Range;

use console::measure_text_width as width_of;
use miette::{SourceCode as _, SourceSpan};

use super::clean::{clean, clean_in_place};
use super::cut::{Cut, cut};
use super::ui::Paint;
use crate::problem::{Problem, Severity};

/// The maximum height of a box. Larger boxes are hard to read.
const LINES: usize = 12;
const WIDTH: usize = 100;
/// The minimum width of a box. A narrower box would leave no space for the source line.
const LEAST: usize = 40;

/// The minimum height of a snippet: the location header and one source line.
const PLACE: usize = 2;

/// A span in the source and its annotation.
type Label = (Range<usize>, String);

/// A source line with the annotation lines below it.
struct Shown {
    number: usize,
    text: String,
    marks: Vec<String>,
}

pub(super) fn draw(problem: &Problem, paint: Paint) -> String {
    let width = paint.columns.unwrap_or(WIDTH).clamp(LEAST, WIDTH);
    let colour = |text: &str| match problem.severity {
        Severity::Error => paint.red(text),
        Severity::Warning => paint.yellow(text),
    };
    let sign = if problem.severity == Severity::Error { "×" } else { "⚠" };
    let mut head = vec![colour(problem.code), String::new()];
    head.extend(wrapped(&format!("{} ", colour(sign)), 4, &problem.message, width));
    let help = problem.help.iter().flat_map(|help| wrapped(&paint.cyan("help: "), 8, help, width));
    let help = beginning(help.collect(), (LINES + 1).saturating_sub(PLACE + head.len()), width);
    let rest = LINES.saturating_sub(head.len() + help.len());
    // There is no snippet to show if the source is empty, as it is for an unreadable file.
    let place =
        if problem.source.text.is_empty() { Vec::new() } else { fitting(problem, paint, width, rest) };
    if head.len() + place.len() + help.len() > LINES {
        head.remove(1);
    }
    let lines: Vec<String> = head.into_iter().chain(place).chain(help).collect();
    lines.join("\n") + "\n\n"
}

/// Wraps `text` to `width`. The first line starts with `lead`, and the others are indented by
/// `indent`. A word is split only if it does not fit on a line.
fn wrapped(lead: &str, indent: usize, text: &str, width: usize) -> Vec<String> {
    let room = width - indent;
    let mut lines = vec![String::new()];
    for word in clean(text).split_whitespace() {
        let mut word: Vec<char> = word.chars().collect();
        while let Some(line) = lines.last_mut() {
            let used = width_of(line);
            let space = usize::from(used > 0);
            let text: String = word.iter().collect();
            if used + space + width_of(&text) <= room {
                line.push_str(&" "[..space]);
                line.push_str(&text);
                break;
            }
            if used == 0 {
                // The word is longer than a line. Take as many characters as fit even at double
                // width.
                line.extend(word.drain(..word.len().min(room / 2)));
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
fn fitting(problem: &Problem, paint: Paint, width: usize, most: usize) -> Vec<String> {
    let all = picture(problem, &problem.labels, paint, width, most);
    if all.len() <= most + 1 {
        return all;
    }
    let mut first = picture(problem, &problem.labels[..1], paint, width, most);
    first.truncate((most + 1).max(PLACE));
    first
}

/// Draws the labeled source lines, and adds context lines as long as the result stays within
/// `max_lines`.
fn picture(problem: &Problem, labels: &[Label], paint: Paint, width: usize, most: usize) -> Vec<String> {
    let text = &problem.source.text;
    let (line, column) = problem.source.line_column(problem.place().span.start);
    let mut labels: Vec<&Label> = labels.iter().collect();
    labels.sort_by_key(|(span, _)| span.start);
    let last = labels.iter().map(|(span, _)| problem.source.line_column(span.start).0).max().unwrap_or(1);
    let start = |label: Option<&&Label>| label.map_or(0, |(span, _)| span.start);
    let places = (start(labels.first()), start(labels.last()));
    let gutter = (last + 1).to_string().len();
    let room = width - gutter - 4;
    let mut shown: Vec<Shown> = Vec::new();
    for (span, said) in labels {
        let number = problem.source.line_column(span.start).0;
        let Cut { text, marks, .. } = cut(text, span, room);
        let marks = under(&marks, said, room, paint);
        match shown.last_mut().filter(|before| before.number == number) {
            Some(before) => before.marks.extend(marks),
            None => shown.push(Shown { number, text, marks }),
        }
    }
    let gap = |pair: &[Shown]| usize::from(pair[1].number > pair[0].number + 1);
    let used: usize = shown.iter().map(|line| 1 + line.marks.len()).sum::<usize>()
        + shown.windows(2).map(gap).sum::<usize>()
        + 2;
    around(text, places, &mut shown, room, most.saturating_sub(used));

    let name = clean(&clean_in_place(&problem.source.name));
    let at = format!(":{line}:{column}");
    let name = ending(&name, room.saturating_sub(at.len() + 2));
    let blank = " ".repeat(gutter);
    let mut lines = vec![format!(" {blank} ╭─[{name}{at}]")];
    let mut before = None;
    for Shown { number, text, marks } in shown {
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
fn under(marks: &Range<usize>, said: &str, room: usize, paint: Paint) -> Vec<String> {
    let line = if marks.is_empty() { "▲".to_owned() } else { "─".repeat(marks.len()) };
    let mark = format!("{}{}", " ".repeat(marks.start), paint.red(&line));
    let said = clean(said);
    if said.is_empty() {
        return vec![mark];
    }
    if marks.end.max(marks.start + 1) + 1 + width_of(&said) <= room {
        return vec![format!("{mark} {said}")];
    }
    let said = ending(&said, room);
    vec![mark, format!("{}{said}", " ".repeat(marks.start.min(room - width_of(&said))))]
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
fn around(text: &str, places: (usize, usize), shown: &mut Vec<Shown>, room: usize, spare: usize) {
    let line = |(number, start): (usize, usize)| Shown {
        number,
        text: cut(text, &(start..start), room).text,
        marks: Vec::new(),
    };
    let Some((first, last)) = shown.first().zip(shown.last()).map(|(a, b)| (a.number, b.number)) else {
        return;
    };
    let found = |places: Vec<(usize, usize)>, number| places.into_iter().find(|place| place.0 == number);
    let before = (spare > 0).then(|| found(lines_at(text, places.0, 1, 0), first - 1)).flatten().map(line);
    let spare = spare - usize::from(before.is_some());
    let after = (spare > 0).then(|| found(lines_at(text, places.1, 0, 1), last + 1)).flatten().map(line);
    shown.extend(after);
    if let Some(before) = before {
        shown.insert(0, before);
    }
}

/// Keeps the first `max_lines` lines and, if any were dropped, ends the last line with an ellipsis.
fn beginning(mut lines: Vec<String>, most: usize, width: usize) -> Vec<String> {
    if lines.len() > most {
        lines.truncate(most.max(1));
        if let Some(last) = lines.last_mut() {
            *last = last.chars().take(width - 1).chain(['…']).collect();
        }
    }
    lines
}

/// Shortens `text` to `max_width` by dropping its start, which preserves the file name of a path.
fn ending(text: &str, room: usize) -> String {
    let count = text.chars().count();
    if width_of(text) <= room {
        return text.to_owned();
    }
    let kept: String = text.chars().skip(count - room.saturating_sub(1).min(count)).collect();
    format!("…{kept}")
}
