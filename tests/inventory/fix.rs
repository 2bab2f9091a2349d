//! Turns the hint of a problem into text edits, so that tests can check whether the hint works.
//!
//! A problem's own fix is used if it has one. Other hints are recognized by their wording:
//! "remove the line", "remove this line, and write", "did you mean", "write", "add a line",
//! "belongs in" and "the next free address is". Other hints produce no edits.

use std::ops::Range;

use hacluster::base::problem::Problem;

/// A byte range of the file and its replacement.
pub(super) type Edit = (Range<usize>, String);

/// Returns the edits that the hint spells out, or none if it leaves the choice to the user.
pub(super) fn edits(problem: &Problem) -> Vec<Edit> {
    if let Some(fix) = &problem.fix {
        return vec![(fix.span.clone(), fix.text.clone())];
    }
    let help = problem.help.as_deref().unwrap_or_default();
    let location = problem.location();
    let (text, span) = (&location.source.text, location.span);
    if let Some((_, free)) = help.split_once("the next free address is ") {
        let value = format!("\"{free}\"");
        return match help.strip_prefix("add ").and_then(|rest| rest.split_once(" = \"...\" to [")) {
            Some((key, rest)) => set_in_table(text, rest.split(']').next().unwrap_or_default(), key, &value)
                .into_iter()
                .collect(),
            None => vec![(span, value)],
        };
    }
    if help.starts_with("remove the line") {
        return vec![(line_range(text, span.start), String::new())];
    }
    if let Some(rest) = help.strip_prefix("remove this line, and write ") {
        let added = write_edits(problem, text, span.clone(), rest.trim_start_matches("for example "));
        return [(line_range(text, span.start), String::new())].into_iter().chain(added).collect();
    }
    if let Some((_, table)) = help.split_once("` belongs in [") {
        return move_line(text, span.start, table.split(']').next().unwrap_or_default());
    }
    if let Some(rest) = help.strip_prefix("did you mean ") {
        return replace_name(text, span, rest).into_iter().collect();
    }
    let Some(rest) =
        ["write for example ", "write ", "add a line "].iter().find_map(|lead| help.strip_prefix(lead))
    else {
        return Vec::new();
    };
    write_edits(problem, text, span, rest)
}

/// Moves the line at `at` to `table`. Returns no edits for an array of tables, because the user must
/// choose the item.
fn move_line(text: &str, at: usize, table: &str) -> Vec<Edit> {
    let old = line_range(text, at);
    let Some((key, value)) = text[old.clone()].split_once('=').filter(|_| !table.starts_with('[')) else {
        return Vec::new();
    };
    [(old.clone(), String::new())]
        .into_iter()
        .chain(set_in_table(text, table, key.trim(), value.trim()))
        .collect()
}

/// Returns the edit for a hint of the form "did you mean NAME?".
fn replace_name(text: &str, span: Range<usize>, rest: &str) -> Option<Edit> {
    let (word, more) = rest.split_once('?')?;
    if !more.is_empty() || word.contains(" in [") {
        return None;
    }
    let bare = word.trim_matches('`');
    let quoted = text[span.clone()].starts_with('"') && !bare.starts_with('"');
    // In a header such as [[postgres.user]], the error's span covers only the last part of the
    // name.
    let bare = if bare.starts_with('[') { bare.trim_matches(['[', ']']).rsplit('.').next()? } else { bare };
    Some((span, if quoted { format!("\"{bare}\"") } else { bare.to_owned() }))
}

/// Returns the edits that a hint suggests. `rest` is the hint's remaining text, which starts with a
/// `KEY = VALUE` pair, a bare value or a table header. Its longest prefix that is valid TOML is used.
fn write_edits(problem: &Problem, text: &str, span: Range<usize>, rest: &str) -> Vec<Edit> {
    let ends = rest.char_indices().filter(|(_, c)| " ,;:".contains(*c)).map(|(at, _)| at);
    let mut ends: Vec<usize> = ends.chain([rest.len()]).collect();
    ends.reverse();
    let parses =
        |start: &str, at: usize| toml::from_str::<toml::Table>(&format!("{start}{}", &rest[..at])).is_ok();
    if let Some(end) = ends.iter().find(|end| parses("", **end)) {
        let (line_text, after) = (&rest[..*end], &rest[*end..]);
        if line_text.starts_with('[') {
            let all = problem.labels.iter().map(|(span, _)| line_range(text, span.start));
            return all.map(|line| (line, format!("{line_text}\n"))).collect();
        }
        let (key, value) = line_text.split_once('=').unwrap_or_default();
        let (key, value) = (key.trim(), value.trim());
        let table = after.strip_prefix(" in [").and_then(|rest| rest.split(']').next());
        return match table {
            Some(table) => set_in_table(text, table, key, value).into_iter().collect(),
            None => vec![set_key(text, span, key, value)],
        };
    }
    let value = ends.iter().find(|end| parses("a = ", **end));
    value.map(|end| (span, rest[..*end].to_owned())).into_iter().collect()
}

/// Sets `key` in the table that contains `span`. If the key is absent, replaces the line at `span`, or
/// adds a line if `span` is on a header.
fn set_key(text: &str, span: Range<usize>, key: &str, value: &str) -> Edit {
    let here = line_range(text, span.start);
    let whole = &text[here.clone()];
    let bare = key.trim_matches('"');
    if let Some((at, _)) =
        whole.match_indices(bare).find(|(at, _)| whole[..*at].trim_end().ends_with(['{', ',']))
    {
        // In an inline table, replace only this key and its value.
        let end = whole[at..].find([',', '}']).map_or(whole.len(), |end| at + end);
        return (here.start + at..here.start + end, format!("{key} = {value} "));
    }
    let new = format!("{key} = {value}\n");
    let has_key =
        |part: &str| part.split('=').next().is_some_and(|name| name.trim().trim_matches('"') == bare);
    let header = text[..here.start].rfind("\n[").map_or(0, |at| at + 1);
    let mut at = if whole.starts_with('[') { here.start } else { header };
    if !has_key(whole) {
        for (number, part) in text[at..].split_inclusive('\n').enumerate() {
            if number > 0 && part.starts_with('[') {
                break;
            }
            if has_key(part) {
                return (at..at + part.len(), new);
            }
            at += part.len();
        }
    }
    if whole.starts_with('[') { (here.end..here.end, new) } else { (here, new) }
}

/// Sets `key` in `table`, and creates the table if necessary.
fn set_in_table(text: &str, table: &str, key: &str, value: &str) -> Option<Edit> {
    let (mut at, mut inside) = (0, None);
    for part in text.split_inclusive('\n') {
        let here = at..at + part.len();
        at = here.end;
        if part.trim_start().starts_with('[') {
            if inside.is_some() {
                break;
            }
            inside = (part.split(']').next()?.trim_start_matches('[') == table).then_some(here.end);
        } else if inside.is_some() && part.split('=').next().is_some_and(|name| name.trim() == key) {
            return Some((here, format!("{key} = {value}\n")));
        }
    }
    let end = inside.unwrap_or(text.len());
    let header = if inside.is_some() { String::new() } else { format!("[{table}]\n") };
    Some((end..end, format!("{header}{key} = {value}\n")))
}

/// Returns the range of the line that contains `at`, including its newline.
fn line_range(text: &str, at: usize) -> Range<usize> {
    let start = text[..at].rfind('\n').map_or(0, |at| at + 1);
    start..text[at..].find('\n').map_or(text.len(), |end| at + end + 1)
}

/// Applies all edits. If two edits overlap, only the first is applied.
pub(super) fn apply(text: &str, edits: &[Edit]) -> String {
    let mut edits: Vec<&Edit> = edits.iter().collect();
    edits.sort_by_key(|(span, _)| (span.start, span.end));
    let (mut out, mut at) = (String::new(), 0);
    for (span, new) in edits {
        if span.start < at {
            continue;
        }
        out.push_str(&text[at..span.start]);
        out.push_str(new);
        at = span.end;
    }
    out + &text[at..]
}
