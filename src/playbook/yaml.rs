//! A YAML tree with source locations.
//!
//! [`parse`] reads YAML as Compose does: with anchors, merge keys, several documents, and the tags `!reset` and
//! `!override`. [`parse_strictly`] accepts only what all parsers read in the same way.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use saphyr_parser::{Event, Marker, Parser, ScalarStyle, ScanError, Tag};

use crate::base::problem::Problem;
use crate::base::span::{Source, SourceLocation, line_indices};

const MAX_DEPTH: usize = 64;
/// Each repair parses the file again.
const MAX_REPAIRS: usize = 200;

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
    let events = read_events(&source.text).map_err(|error| lines.syntax_error(&error))?;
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
    let events = read_strictly(&source.text).map_err(|error| {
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

type Events = Vec<(Event<'static>, Marker)>;

/// Parses `text`, and tolerates the white space that Compose accepts although the YAML standard does not.
fn read_events(text: &str) -> Result<Events, ScanError> {
    let first = match read_strictly(text) {
        Ok(events) => return Ok(events),
        Err(error) => error,
    };
    let mut lines: Vec<String> = text.split_inclusive('\n').map(str::to_owned).collect();
    let (mut error, mut indented) = (first.clone(), BTreeSet::new());
    for _ in 0..MAX_REPAIRS {
        if repair(&mut lines, &error, &mut indented).is_none() {
            // A missing bracket or quote looks like a series of lines with too little indentation.
            return Err(if indented.contains(&error.marker().line().saturating_sub(2)) {
                first
            } else {
                error
            });
        }
        match read_strictly(&lines.concat()) {
            Ok(events) => return Ok(events),
            Err(next) => error = next,
        }
    }
    Err(first)
}

fn read_strictly(text: &str) -> Result<Events, ScanError> {
    let mut events = Vec::new();
    for event in Parser::new_from_str(text) {
        let (event, span) = event?;
        let owned = |tag: Option<Cow<'_, Tag>>| tag.map(|tag| Cow::Owned(tag.into_owned()));
        let event = match event {
            Event::Scalar(text, style, anchor, tag) => {
                Event::Scalar(text.into_owned().into(), style, anchor, owned(tag))
            }
            Event::SequenceStart(anchor, tag) => Event::SequenceStart(anchor, owned(tag)),
            Event::MappingStart(anchor, tag) => Event::MappingStart(anchor, owned(tag)),
            Event::SequenceEnd => Event::SequenceEnd,
            Event::MappingEnd => Event::MappingEnd,
            Event::Alias(anchor) => Event::Alias(anchor),
            _ => continue,
        };
        events.push((event, span.start));
    }
    Ok(events)
}

/// Adds white space where it has no meaning: inside brackets or quotes, after a colon, or before a comment.
fn repair(lines: &mut [String], error: &ScanError, indented: &mut BTreeSet<usize>) -> Option<()> {
    let (index, column) = (error.marker().line().checked_sub(1)?, error.marker().col());
    let index = match error.info() {
        "invalid indentation" | "invalid indentation in flow construct" => index,
        "invalid indentation in quoted scalar" => {
            (index + 1..lines.len()).find(|next| !indented.contains(next))?
        }
        "':' must be followed by a valid YAML whitespace" => {
            let line = lines.get_mut(index)?;
            line.insert(line.find(":\t")? + 1, ' ');
            return Some(());
        }
        "comments must be separated from other tokens by whitespace" => {
            let line = lines.get_mut(index)?;
            line.insert(line.char_indices().nth(column)?.0, ' ');
            return Some(());
        }
        _ => return None,
    };
    lines.get_mut(index)?.insert_str(0, &" ".repeat(MAX_DEPTH));
    indented.insert(index).then_some(())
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
        // The parser can notice a wrong character one line late, or report the start of the value before it.
        let line = error.marker().line();
        let mut near =
            [line, line + 1, line.saturating_sub(1)].into_iter().map(|line| Marker::new(0, line, 0));
        if let Some((marker, (message, help))) =
            near.find_map(|marker| Some((marker, wrong_character(self.line(&marker).1)?)))
        {
            return invalid(&self.locate(&marker, ""), message).help(help);
        }
        invalid(&self.locate(error.marker(), ""), format!("invalid YAML: {}", error.info()))
            .help("check the indentation, quotes and brackets of this line and the ones before")
    }
}

/// Returns the message and the hint for a character that an editor or a web page has put into `line`.
fn wrong_character(line: &str) -> Option<(&'static str, &'static str)> {
    if line.trim_start_matches(' ').starts_with('\t') {
        Some(("the line is indented with a tab", "indent YAML with spaces"))
    } else if line.starts_with("```") {
        Some(("the line is a Markdown code fence", "remove the fences, and any text outside them"))
    } else {
        line.contains('\u{a0}')
            .then_some(("the line has a no-break space", "replace it with an ordinary space"))
    }
}

struct Builder<'a, 's> {
    lines: Lines<'a>,
    events: std::vec::IntoIter<(Event<'static>, Marker)>,
    anchors: BTreeMap<usize, Rc<Node>>,
    substitute: Substitute<'s>,
    is_strict: bool,
}

impl Builder<'_, '_> {
    fn node(&mut self, depth: usize) -> Result<Rc<Node>, Problem> {
        let (event, marker) = self.events.next().unwrap_or((Event::Nothing, Marker::default()));
        let at = self.lines.locate(&marker, if let Event::Scalar(text, ..) = &event { text } else { "" });
        let too_deep = || invalid(&at, "the YAML is nested too deeply").help("reduce the nesting");
        let is_plain = matches!(event, Event::Scalar(_, ScalarStyle::Plain, ..));
        let (value, anchor, tag) = match event {
            _ if depth > MAX_DEPTH => return Err(too_deep()),
            Event::Scalar(text, ScalarStyle::Plain, anchor, tag)
                if !self.is_strict && matches!(&*text, "" | "~" | "null") =>
            {
                (Value::Null, anchor, tag)
            }
            Event::Scalar(text, _, anchor, tag) => (Value::Text((self.substitute)(&text, &at)), anchor, tag),
            Event::SequenceStart(anchor, tag) => (self.list(depth)?, anchor, tag),
            Event::MappingStart(anchor, tag) => (Value::Map(self.mapping(depth)?), anchor, tag),
            Event::Alias(anchor) => return self.alias(anchor, &at),
            _ => (Value::Null, 0, None),
        };
        let height = match &value {
            Value::List(items) => items.iter().map(|item| item.height + 1).max(),
            Value::Map(entries) => entries.values().map(|(_, node)| node.height + 1).max(),
            Value::Null | Value::Text(_) => None,
        };
        if height > Some(MAX_DEPTH) {
            return Err(too_deep());
        }
        let merge = match tag.as_ref().map(|tag| tag.suffix.as_str()) {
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
        let is_end = next.is_none_or(|(event, _)| matches!(event, Event::SequenceEnd | Event::MappingEnd));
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
        if let Some((Event::Scalar(text, _, 0, _), marker)) = self.events.as_slice().first() {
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
