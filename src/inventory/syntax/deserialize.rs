//! Translation of serde's errors for a malformed playbook into messages and hints.

use std::ops::Range;
use std::sync::Arc;

use crate::base::problem::Problem;
use crate::base::span::Source;

use crate::inventory::suggest::nearest;

/// The minimal start of a playbook, for use in hints.
const PLAYBOOK_START: &str = "[playbook] on a line, then name = \"mine\"";

const FORMAT_HINT: &str = "docs/guides/writing-playbooks.md describes the playbook format";

/// A message and a hint for each untagged enum, by type name. Serde reports only the name.
const UNTAGGED_ENUMS: &[(&str, &str, &str)] = &[
    (
        "PackageList",
        "`package` must be a list of names, or one list per operating system",
        "write package = [\"htop\"]",
    ),
    (
        "TypeName",
        "`type` must be a type name, or a list or table with one type name",
        "write for example type = \"port\", type = [\"port\"] or type = { each = \"port\" }",
    ),
];

/// Converts a deserialization error in a playbook into a problem with a hint.
pub fn deserialization_problem(source: &Arc<Source>, error: &toml::de::Error) -> Problem {
    deserialization_problem_at(source, error.span().unwrap_or(0..0), error.message())
}

pub fn deserialization_problem_at(source: &Arc<Source>, span: Range<usize>, serde_message: &str) -> Problem {
    let (message, help) = translate(serde_message);
    Problem::error(source, "HAC-E082", span, message).help(help)
}

/// Returns the message and hint for a serde error. Serde puts names in backticks: first the offending
/// name, then the expected ones.
fn translate(serde_message: &str) -> (String, String) {
    let mut names = serde_message.split('`').skip(1).step_by(2);
    let name = names.next().unwrap_or_default();
    let known: Vec<&str> = names.collect();
    let suggestion = || match nearest(name, known.iter().copied()) {
        Some(near) => format!("did you mean `{near}`?"),
        None if known.is_empty() => FORMAT_HINT.to_owned(),
        None => format!("expected one of: {}", known.join(", ")),
    };
    if serde_message.starts_with("unknown field") {
        return (format!("unknown key `{name}`"), suggestion());
    }
    if serde_message.starts_with("unknown variant") {
        return (format!("unknown value {name:?}"), suggestion());
    }
    if serde_message.starts_with("missing field") {
        let table = if ["playbook", "step"].contains(&name) { "the file" } else { "this table" };
        let help = if name == "playbook" {
            format!("add {PLAYBOOK_START}")
        } else {
            format!("add a line {name} = ...")
        };
        return (format!("{table} has no `{name}`"), help);
    }
    if let Some(translated) = translate_type_error(serde_message) {
        return translated;
    }
    let other = UNTAGGED_ENUMS.iter().find(|(form, ..)| serde_message.ends_with(&format!("enum {form}")));
    other.map_or((serde_message.to_owned(), FORMAT_HINT.to_owned()), |(_, message, help)| {
        ((*message).to_owned(), (*help).to_owned())
    })
}

fn translate_type_error(serde_message: &str) -> Option<(String, String)> {
    let (found, wanted) = serde_message.strip_prefix("invalid type: ")?.split_once(", expected ")?;
    let found = found.replace("map", "a table").replace("sequence", "a list").replace('`', "");
    let wanted = match wanted {
        "a sequence" => "a list in [ ]",
        "a string" | "a borrowed string" => "a quoted string",
        "a boolean" => "true or false",
        other if other.starts_with("struct") || other == "a map" => "a table in { }",
        other => other,
    };
    Some((format!("expected {wanted}, found {found}"), format!("write {wanted}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn translates_serde_errors() {
        let cases = [
            (
                "unknown field `titel`, expected one of `name`, `title`",
                "unknown key `titel` | did you mean `title`?",
            ),
            (
                "unknown field `x`, expected `name` or `title`",
                "unknown key `x` | expected one of: name, title",
            ),
            ("missing field `title`", "this table has no `title` | add a line title = ..."),
            (
                "invalid type: integer `5`, expected a string",
                "expected a quoted string, found integer 5 | write a quoted string",
            ),
            (
                "invalid type: map, expected a sequence",
                "expected a list in [ ], found a table | write a list in [ ]",
            ),
            (
                "unknown variant `onc`, expected one of `leader`, `any`",
                "unknown value \"onc\" | expected one of: leader, any",
            ),
        ];
        for (serde_message, expected) in cases {
            let (message, help) = translate(serde_message);
            assert_eq!(format!("{message} | {help}"), expected);
        }
    }
}
