//! Reports YAML that is invalid, or that parsers interpret differently.

use std::collections::BTreeMap;
use std::rc::Rc;

use super::Finding;
use crate::base::span::Source;
use crate::playbook::yaml::{Node, parse_strictly};

/// Unquoted words that are booleans in YAML 1.1, the version that Python's parser implements.
const BOOLEAN_WORDS: [&str; 6] = ["yes", "no", "on", "off", "y", "n"];

/// Parses `text`, which must contain exactly one document.
pub(crate) fn parse(text: &str) -> Result<Rc<Node>, Finding> {
    let document = parse_strictly(&Source::new("", text)).map_err(|problem| {
        let (line, _) = problem.source.line_column(problem.location().span.start);
        Finding::new(line, problem.message, problem.help.unwrap_or_default())
    })?;
    let hint = "check whether the template's conditions exclude all of its content";
    document.ok_or_else(|| Finding::new(0, "the file is empty", hint))
}

/// Returns the text of each scalar by its dotted path.
pub(crate) fn values(text: &str) -> Option<BTreeMap<String, String>> {
    Some(parse(text).ok()?.scalars().into_iter().map(|(path, _, text, _)| (path, text.to_owned())).collect())
}

/// Reports unquoted words that some parsers read as strings and others as booleans.
pub(crate) fn check_ambiguous_booleans(tree: &Node) -> Vec<Finding> {
    let is_ambiguous = |text: &str| BOOLEAN_WORDS.contains(&text.to_lowercase().as_str());
    let ambiguous =
        tree.scalars().into_iter().filter(|(_, _, text, is_plain)| *is_plain && is_ambiguous(text));
    let finding = |(path, line, text, _)| {
        let message = format!("{path} is an unquoted {text}, which is read as a boolean");
        Finding::new(line, message, "quote the value, or use true or false")
    };
    ambiguous.map(finding).collect()
}
