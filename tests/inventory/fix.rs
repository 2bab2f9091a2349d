//! What a problem's help says, done to the file: so that it is known whether it helps.

use std::ops::Range;

use hacluster::problem::Problem;

/// Text in the place of a range of the file.
pub(super) type Edit = (Range<usize>, String);

/// What the help says to write; nothing, where it leaves that to the reader.
pub(super) fn edits(problem: &Problem) -> Vec<Edit> {
    let help = problem.help.as_deref().unwrap_or_default();
    let place = problem.place();
    let (text, span) = (&place.source.text, place.span);
    if let Some((_, free)) = help.split_once("the next free address is ") {
        let value = format!("\"{free}\"");
        return match help.strip_prefix("add ").and_then(|rest| rest.split_once(" = \"...\" to [")) {
            Some((key, rest)) => {
                set_in(text, rest.split(']').next().unwrap_or_default(), key, &value).into_iter().collect()
            }
            None => vec![(span, value)],
        };
    }
    if help.starts_with("remove the line") {
        return vec![(line(text, span.start), String::new())];
    }
    if let Some((_, table)) = help.split_once("` belongs in [") {
        return moved(text, span.start, table.split(']').next().unwrap_or_default());
    }
    if let Some(rest) = help.strip_prefix("did you mean ") {
        return meant(text, span, rest).into_iter().collect();
    }
    let Some(rest) =
        ["write for example ", "write ", "add a line "].iter().find_map(|lead| help.strip_prefix(lead))
    else {
        return Vec::new();
    };
    written(problem, text, span, rest)
}

/// Moves the line at `at` to a table. The reader must choose the item of a list of tables.
fn moved(text: &str, at: usize, table: &str) -> Vec<Edit> {
    let old = line(text, at);
    let Some((key, value)) = text[old.clone()].split_once('=').filter(|_| !table.starts_with('[')) else {
        return Vec::new();
    };
    [(old.clone(), String::new())].into_iter().chain(set_in(text, table, key.trim(), value.trim())).collect()
}

fn meant(text: &str, span: Range<usize>, rest: &str) -> Option<Edit> {
    let (word, more) = rest.split_once('?')?;
    if !more.is_empty() || word.contains(" in [") {
        return None;
    }
    let bare = word.trim_matches('`');
    let quoted = text[span.clone()].starts_with('"') && !bare.starts_with('"');
    // Of a header such as [[postgres.user]], the span covers only the last part.
    let bare = if bare.starts_with('[') { bare.trim_matches(['[', ']']).rsplit('.').next()? } else { bare };
    Some((span, if quoted { format!("\"{bare}\"") } else { bare.to_owned() }))
}

/// `KEY = VALUE`, a value, or a header, as long as it is TOML.
fn written(problem: &Problem, text: &str, span: Range<usize>, rest: &str) -> Vec<Edit> {
    let ends = rest.char_indices().filter(|(_, c)| " ,;:".contains(*c)).map(|(at, _)| at);
    let mut ends: Vec<usize> = ends.chain([rest.len()]).collect();
    ends.reverse();
    let reads =
        |start: &str, at: usize| toml::from_str::<toml::Table>(&format!("{start}{}", &rest[..at])).is_ok();
    if let Some(end) = ends.iter().find(|end| reads("", **end)) {
        let (line_text, after) = (&rest[..*end], &rest[*end..]);
        if line_text.starts_with('[') {
            let all = problem.labels.iter().map(|(span, _)| line(text, span.start));
            return all.map(|line| (line, format!("{line_text}\n"))).collect();
        }
        let (key, value) = line_text.split_once('=').unwrap_or_default();
        let (key, value) = (key.trim(), value.trim());
        let table = after.strip_prefix(" in [").and_then(|rest| rest.split(']').next());
        return match table {
            Some(table) => set_in(text, table, key, value).into_iter().collect(),
            None => vec![set(text, span, key, value)],
        };
    }
    let value = ends.iter().find(|end| reads("a = ", **end));
    value.map(|end| (span, rest[..*end].to_owned())).into_iter().collect()
}

/// The key's own line in the table around `span`; else the line of `span`, and a new one
/// where that is a header.
fn set(text: &str, span: Range<usize>, key: &str, value: &str) -> Edit {
    let here = line(text, span.start);
    let whole = &text[here.clone()];
    let bare = key.trim_matches('"');
    if let Some((at, _)) =
        whole.match_indices(bare).find(|(at, _)| whole[..*at].trim_end().ends_with(['{', ',']))
    {
        // In an inline table only its own part of the line.
        let end = whole[at..].find([',', '}']).map_or(whole.len(), |end| at + end);
        return (here.start + at..here.start + end, format!("{key} = {value} "));
    }
    let new = format!("{key} = {value}\n");
    let is = |part: &str| part.split('=').next().is_some_and(|name| name.trim().trim_matches('"') == bare);
    let header = text[..here.start].rfind("\n[").map_or(0, |at| at + 1);
    let mut at = if whole.starts_with('[') { here.start } else { header };
    if !is(whole) {
        for (number, part) in text[at..].split_inclusive('\n').enumerate() {
            if number > 0 && part.starts_with('[') {
                break;
            }
            if is(part) {
                return (at..at + part.len(), new);
            }
            at += part.len();
        }
    }
    if whole.starts_with('[') { (here.end..here.end, new) } else { (here, new) }
}

/// In a table of the file, which may not be there.
fn set_in(text: &str, table: &str, key: &str, value: &str) -> Option<Edit> {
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

/// The line around a place, with its end.
fn line(text: &str, at: usize) -> Range<usize> {
    let start = text[..at].rfind('\n').map_or(0, |at| at + 1);
    start..text[at..].find('\n').map_or(text.len(), |end| at + end + 1)
}

/// All of them done; of those that meet the first counts.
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
