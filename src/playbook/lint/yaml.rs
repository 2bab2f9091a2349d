//! A YAML parser that keeps line numbers and reports constructs that parsers interpret differently.

use std::collections::BTreeMap;

use saphyr_parser::{Event, Parser, ScalarStyle};

use super::Finding;

/// The nesting limit, which is far above what any generated file needs.
const MAX_DEPTH: usize = 64;
/// Unquoted words that are booleans in YAML 1.1, the version that Python's parser implements.
const BOOLEAN_WORDS: [&str; 6] = ["yes", "no", "on", "off", "y", "n"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Value {
    Scalar { text: String, plain: bool },
    List(Vec<Node>),
    Table(Vec<(String, Node)>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Node {
    pub line: usize,
    pub value: Value,
}

type Events<'a> = std::vec::IntoIter<(Event<'a>, usize)>;

/// Parses `text`, which must contain exactly one document.
pub(crate) fn parse(text: &str) -> Result<Node, Finding> {
    let mut events = Vec::new();
    for event in Parser::new_from_str(text) {
        let (event, span) = event.map_err(|error| {
            let message = format!("invalid YAML: {}", error.info());
            Finding::new(
                error.marker().line(),
                message,
                "check the preceding value; if it contains a quote or colon, use the `tojson` filter",
            )
        })?;
        match event {
            Event::Nothing | Event::StreamStart | Event::StreamEnd | Event::DocumentEnd => {}
            Event::DocumentStart(_) if events.is_empty() => {}
            Event::DocumentStart(_) => {
                return Err(Finding::new(
                    span.start.line(),
                    "unexpected second YAML document",
                    "remove the --- line",
                ));
            }
            event => events.push((event, span.start.line())),
        }
    }
    parse_node(&mut events.into_iter(), MAX_DEPTH)
}

fn parse_node(events: &mut Events<'_>, depth: usize) -> Result<Node, Finding> {
    let Some((event, line)) = events.next() else {
        return Err(Finding::new(
            0,
            "the file is empty",
            "check whether the template's conditions exclude all of its content",
        ));
    };
    if depth == 0 {
        return Err(Finding::new(line, "the YAML is nested too deeply", "reduce the nesting"));
    }
    let value = match event {
        Event::Scalar(text, style, ..) => {
            Value::Scalar { text: text.into_owned(), plain: style == ScalarStyle::Plain }
        }
        Event::SequenceStart(..) => {
            let mut list = Vec::new();
            while !matches!(events.as_slice().first(), Some((Event::SequenceEnd, _)) | None) {
                list.push(parse_node(events, depth - 1)?);
            }
            events.next();
            Value::List(list)
        }
        Event::MappingStart(..) => parse_mapping(events, depth)?,
        _ => {
            return Err(Finding::new(
                line,
                "YAML aliases are not supported",
                "replace the YAML alias with the value that it refers to",
            ));
        }
    };
    Ok(Node { line, value })
}

/// Parses the entries of a mapping whose start event was already consumed.
fn parse_mapping(events: &mut Events<'_>, depth: usize) -> Result<Value, Finding> {
    let mut table: Vec<(String, Node)> = Vec::new();
    while !matches!(events.as_slice().first(), Some((Event::MappingEnd, _)) | None) {
        let key = parse_node(events, depth - 1)?;
        let Value::Scalar { text, .. } = key.value else {
            return Err(Finding::new(key.line, "a key is not a scalar", "use NAME: VALUE"));
        };
        if table.iter().any(|(other, _)| *other == text) {
            return Err(Finding::new(
                key.line,
                format!("duplicate key {text:?}"),
                "remove one of the keys; only the last takes effect",
            ));
        }
        table.push((text, parse_node(events, depth - 1)?));
    }
    events.next();
    Ok(Value::Table(table))
}

impl Node {
    /// Returns the node at a dotted path.
    pub(crate) fn get(&self, path: &str) -> Option<&Self> {
        path.split('.').try_fold(self, |at, name| match &at.value {
            Value::Table(table) => table.iter().find(|(key, _)| key == name).map(|(_, node)| node),
            Value::List(list) => list.get(name.parse::<usize>().ok()?),
            Value::Scalar { .. } => None,
        })
    }

    /// Returns the line and text of the scalar at a dotted path.
    pub(crate) fn text(&self, path: &str) -> Option<(usize, &str)> {
        match self.get(path)? {
            Self { line, value: Value::Scalar { text, .. } } => Some((*line, text)),
            _ => None,
        }
    }

    /// Returns all scalars as (dotted path, line, text, whether the scalar is unquoted).
    pub(crate) fn scalars(&self) -> Vec<(String, usize, &str, bool)> {
        let mut all = Vec::new();
        self.collect("", &mut all);
        all
    }

    fn collect<'a>(&'a self, path: &str, into: &mut Vec<(String, usize, &'a str, bool)>) {
        let at = |name: &str| if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
        match &self.value {
            Value::Scalar { text, plain } => into.push((path.to_owned(), self.line, text, *plain)),
            Value::List(list) => {
                list.iter().enumerate().for_each(|(n, node)| node.collect(&at(&n.to_string()), into));
            }
            Value::Table(table) => table.iter().for_each(|(key, node)| node.collect(&at(key), into)),
        }
    }

    pub(crate) fn values(&self) -> BTreeMap<String, String> {
        self.scalars().into_iter().map(|(path, _, text, _)| (path, text.to_owned())).collect()
    }

    /// Reports unquoted words that some parsers read as strings and others as booleans.
    pub(crate) fn check_ambiguous_booleans(&self) -> Vec<Finding> {
        let is_ambiguous = |text: &str| BOOLEAN_WORDS.contains(&text.to_lowercase().as_str());
        let ambiguous = self.scalars().into_iter().filter(|(_, _, text, plain)| *plain && is_ambiguous(text));
        ambiguous
            .map(|(path, line, text, _)| {
                Finding::new(
                    line,
                    format!("{path} is an unquoted {text}, which is read as a boolean"),
                    "quote the value, or use true or false",
                )
            })
            .collect()
    }
}
