//! A YAML tree with source locations.
//!
//! [`parse`] reads YAML as Compose does: with anchors, merge keys, several documents, and the tags `!reset` and
//! `!override`. [`parse_strictly`] accepts only what all parsers read in the same way.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use granit_parser::{Event, Marker, Parser, ScalarStyle, ScanError, options};

use crate::base::problem::Problem;
use crate::base::span::{Source, SourceLocation, line_indices};

const MAX_DEPTH: usize = 64;
#[derive(Debug)]
pub(crate) enum Value {
    Null,
    Text(String),
    List(Vec<Rc<Node>>),
    /// The location and the value of each key.
    Map(Entries),
}

type Entries = BTreeMap<String, (SourceLocation, Rc<Node>)>;

/// The way in which a value combines with that of an earlier file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Merge {
    Extend,
    Override,
    Reset,
}

/// A value. Aliases share it, so they cannot multiply the size of a document.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) value: Value,
    pub(crate) at: SourceLocation,
    pub(crate) line: usize,
    /// Whether the value is a scalar without quotes.
    pub(crate) is_plain: bool,
    pub(crate) merge: Merge,
    height: usize,
}

impl Node {
    pub(crate) fn text(&self) -> Option<&str> {
        if let Value::Text(text) = &self.value { Some(text) } else { None }
    }

    pub(crate) fn is_map(&self) -> bool {
        matches!(self.value, Value::Map(_))
    }

    pub(crate) fn get(&self, key: &str) -> Option<&Self> {
        let Value::Map(entries) = &self.value else { return None };
        entries.get(key).map(|(_, node)| &**node)
    }

    pub(crate) fn text_of(&self, key: &str) -> Option<&str> {
        self.get(key)?.text()
    }

    /// Returns the node at a dotted path.
    pub(crate) fn find(&self, path: &str) -> Option<&Self> {
        path.split('.').try_fold(self, |node, name| match &node.value {
            Value::List(items) => items.get(name.parse::<usize>().ok()?).map(|item| &**item),
            _ => node.get(name),
        })
    }

    /// Returns the line and the text of the scalar at a dotted path.
    pub(crate) fn find_text(&self, path: &str) -> Option<(usize, &str)> {
        self.find(path).and_then(|node| Some((node.line, node.text()?)))
    }

    /// Returns all scalars as (dotted path, line, text, whether the scalar is unquoted), in the order of their lines.
    pub(crate) fn scalars(&self) -> Vec<(String, usize, &str, bool)> {
        let (mut scalars, mut pending) = (Vec::new(), vec![(String::new(), self)]);
        while let Some((path, node)) = pending.pop() {
            let child = |name: &str| if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
            match &node.value {
                Value::Null => {}
                Value::Text(text) => scalars.push((path, node.line, text.as_str(), node.is_plain)),
                Value::List(items) => {
                    pending.extend(
                        items.iter().enumerate().rev().map(|(at, item)| (child(&at.to_string()), &**item)),
                    );
                }
                Value::Map(entries) => {
                    pending.extend(entries.iter().rev().map(|(key, (_, item))| (child(key), &**item)));
                }
            }
        }
        scalars.sort_by_key(|(_, line, ..)| *line);
        scalars
    }

    /// Returns the keys of a mapping, each with its location and value.
    pub(crate) fn entries(&self) -> Vec<(&str, &SourceLocation, &Self)> {
        let Value::Map(entries) = &self.value else { return Vec::new() };
        entries.iter().map(|(key, (at, node))| (key.as_str(), at, &**node)).collect()
    }

    /// Returns the items of a list. Any other value, except null, counts as a list of one item.
    pub(crate) fn items(&self) -> Vec<&Self> {
        match &self.value {
            Value::Null => Vec::new(),
            Value::List(items) => items.iter().map(|item| &**item).collect(),
            Value::Text(_) | Value::Map(_) => vec![self],
        }
    }
}

/// Replaces the variables in a value.
type Substitute<'a> = &'a mut dyn FnMut(&str, &SourceLocation) -> String;

/// Returns the documents of `source` that are not empty. `substitute` receives each value, but no key.
pub(crate) fn parse(source: &Arc<Source>, substitute: Substitute<'_>) -> Result<Vec<Rc<Node>>, Problem> {
    let lines = Lines { source, lines: line_indices(&source.text).collect() };
    let events = read_events(&source.text, false).map_err(|error| lines.syntax_error(&error))?;
    let mut builder =
        Builder { lines, events: events.into_iter(), anchors: BTreeMap::new(), substitute, is_strict: false };
    let mut documents = Vec::new();
    while builder.events.len() > 0 {
        documents.push(builder.node(0)?);
    }
    documents.retain(|document| !matches!(document.value, Value::Null));
    Ok(documents)
}

/// Returns the only document of `source`, or `None` if it is empty. Aliases are refused, and null stays text.
pub(crate) fn parse_strictly(source: &Arc<Source>) -> Result<Option<Rc<Node>>, Problem> {
    let lines = Lines { source, lines: line_indices(&source.text).collect() };
    let events = read_events(&source.text, true).map_err(|error| {
        invalid(&lines.locate(error.marker(), ""), format!("invalid YAML: {}", error.info()))
            .help("check the preceding value; if it contains a quote or colon, use the `tojson` filter")
    })?;
    let substitute: Substitute<'_> = &mut |text, _| text.to_owned();
    let mut builder =
        Builder { lines, events: events.into_iter(), anchors: BTreeMap::new(), substitute, is_strict: true };
    let document = (builder.events.len() > 0).then(|| builder.node(0)).transpose()?;
    match builder.events.next() {
        None => Ok(document),
        Some((_, marker)) => {
            Err(invalid(&builder.lines.locate(&marker, ""), "unexpected second YAML document")
                .help("remove the --- line"))
        }
    }
}

fn invalid(at: &SourceLocation, message: impl Into<String>) -> Problem {
    Problem::error(&at.source, "HAC-E440", at.span.clone(), message)
}

/// Returns the events that make up values.
fn read_events(text: &str, is_strict: bool) -> Result<Vec<(Event<'_>, Marker)>, ScanError> {
    let events = Parser::new_from_str_with_options(text, options! { strict_indentation: is_strict });
    let mut events =
        events.map(|event| event.map(|(event, span)| (event, span.start))).collect::<Result<Vec<_>, _>>()?;
    events.retain(|(event, _)| {
        !matches!(
            event,
            Event::StreamStart { .. }
                | Event::StreamEnd { .. }
                | Event::DocumentStart { .. }
                | Event::DocumentEnd { .. }
        )
    });
    Ok(events)
}

struct Lines<'a> {
    source: &'a Arc<Source>,
    lines: Vec<(usize, &'a str)>,
}

impl Lines<'_> {
    fn line(&self, marker: &Marker) -> (usize, &str) {
        let line = self.lines.get(marker.line().saturating_sub(1));
        line.or(self.lines.last()).copied().unwrap_or_default()
    }

    /// Returns the location of `text` at `marker`, or else that of the whole line.
    fn locate(&self, marker: &Marker, text: &str) -> SourceLocation {
        let (start, line) = self.line(marker);
        let found = line.get(marker.col()..).and_then(|rest| rest.find(text)).filter(|_| !text.is_empty());
        let (offset, length) = match found {
            Some(offset) => (marker.col() + offset, text.len()),
            None => (line.len() - line.trim_start().len(), line.trim().len()),
        };
        SourceLocation { source: Arc::clone(self.source), span: start + offset..start + offset + length }
    }

    fn syntax_error(&self, error: &ScanError) -> Problem {
        invalid(&self.locate(error.marker(), ""), format!("invalid YAML: {}", error.info())).help(
            "check the quotes and brackets of this line and the ones before, and indent with plain spaces",
        )
    }
}

struct Builder<'a, 's> {
    lines: Lines<'a>,
    events: std::vec::IntoIter<(Event<'a>, Marker)>,
    anchors: BTreeMap<usize, Rc<Node>>,
    substitute: Substitute<'s>,
    is_strict: bool,
}

impl Value {
    /// Returns the number of levels below a collection that is not empty.
    fn height(&self) -> Option<usize> {
        match self {
            Self::List(items) => items.iter().map(|item| item.height + 1).max(),
            Self::Map(entries) => entries.values().map(|(_, node)| node.height + 1).max(),
            Self::Null | Self::Text(_) => None,
        }
    }
}

impl Builder<'_, '_> {
    fn node(&mut self, depth: usize) -> Result<Rc<Node>, Problem> {
        let Some((event, marker)) = self.events.next() else {
            return Err(invalid(&self.lines.locate(&Marker::default(), ""), "the YAML ends early")
                .help("complete the file"));
        };
        let at =
            self.lines.locate(&marker, if let Event::Scalar { value, .. } = &event { value } else { "" });
        let too_deep = || invalid(&at, "the YAML is nested too deeply").help("reduce the nesting");
        let is_plain = matches!(event, Event::Scalar { style: ScalarStyle::Plain { .. }, .. });
        let (value, anchor, tag) = match event {
            _ if depth > MAX_DEPTH => return Err(too_deep()),
            Event::Scalar { value, anchor_id, tag, .. }
                if is_plain && !self.is_strict && matches!(&*value, "" | "~" | "null") =>
            {
                (Value::Null, anchor_id, tag)
            }
            Event::Scalar { style: ScalarStyle::Plain { implicit: true, .. }, anchor_id, tag, .. } => {
                (Value::Text(String::new()), anchor_id, tag)
            }
            Event::Scalar { value, anchor_id, tag, .. } => {
                (Value::Text((self.substitute)(&value, &at)), anchor_id, tag)
            }
            Event::SequenceStart { anchor_id, tag, .. } => (self.list(depth)?, anchor_id, tag),
            Event::MappingStart { anchor_id, tag, .. } => (Value::Map(self.mapping(depth)?), anchor_id, tag),
            Event::Alias { anchor_id, .. } => return self.alias(anchor_id, &at),
            _ => (Value::Null, 0, None),
        };
        let height = value.height();
        if height > Some(MAX_DEPTH) {
            return Err(too_deep());
        }
        let merge = match tag.as_ref().map(|tag| tag.suffix()) {
            Some("reset") => Merge::Reset,
            Some("override") => Merge::Override,
            _ => Merge::Extend,
        };
        let node =
            Rc::new(Node { value, at, line: marker.line(), is_plain, merge, height: height.unwrap_or(0) });
        self.anchors.insert(anchor, Rc::clone(&node));
        Ok(node)
    }

    fn alias(&self, anchor: usize, at: &SourceLocation) -> Result<Rc<Node>, Problem> {
        if self.is_strict {
            let help = "replace the YAML alias with the value that it refers to";
            return Err(invalid(at, "YAML aliases are not supported").help(help));
        }
        let cycle = || invalid(at, "the alias is inside its own anchor").help("remove the alias");
        self.anchors.get(&anchor).cloned().ok_or_else(cycle)
    }

    /// Consumes the end of the current list or mapping, if that is the next event.
    fn take_end(&mut self) -> bool {
        let next = self.events.as_slice().first();
        let is_end = next
            .is_none_or(|(event, _)| matches!(event, Event::SequenceEnd { .. } | Event::MappingEnd { .. }));
        if is_end {
            self.events.next();
        }
        is_end
    }

    fn list(&mut self, depth: usize) -> Result<Value, Problem> {
        let mut items = Vec::new();
        while !self.take_end() {
            items.push(self.node(depth + 1)?);
        }
        Ok(Value::List(items))
    }

    fn key(&mut self, depth: usize) -> Result<(String, SourceLocation), Problem> {
        if let Some((Event::Scalar { value: text, anchor_id: 0, .. }, marker)) =
            self.events.as_slice().first()
        {
            let key = (text.to_string(), self.lines.locate(marker, text));
            self.events.next();
            return Ok(key);
        }
        let node = self.node(depth + 1)?;
        let key = node.text().map(|text| (text.to_owned(), node.at.clone()));
        key.ok_or_else(|| {
            invalid(&node.at, "a key is not text").help("quote a value that starts with { or [")
        })
    }

    fn mapping(&mut self, depth: usize) -> Result<Entries, Problem> {
        let mut entries = Entries::new();
        while !self.take_end() {
            let (key, at) = self.key(depth)?;
            if key.starts_with('\u{a0}') {
                return Err(
                    invalid(&at, "the line is indented with no-break spaces").help("indent YAML with spaces")
                );
            }
            if let Some((first, _)) = entries.get(&key) {
                let problem = invalid(&at, format!("duplicate key {key:?}")).help("merge the two entries");
                return Err(problem.also(first.span.clone(), "first defined here"));
            }
            entries.insert(key, (at, self.node(depth + 1)?));
        }
        if let Some((at, merged)) = entries.remove("<<") {
            for other in merged.items() {
                let Value::Map(inherited) = &other.value else {
                    return Err(
                        invalid(&at, "`<<` requires mappings").help("write <<: *NAME or <<: [*A, *B]")
                    );
                };
                for (key, entry) in inherited {
                    entries.entry(key.clone()).or_insert_with(|| entry.clone());
                }
            }
        }
        Ok(entries)
    }
}
