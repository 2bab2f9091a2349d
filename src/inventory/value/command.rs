//! A command as the list of its arguments, which no shell interprets.

use std::ops::Deref;

use serde::Serialize;
use toml::de::DeValue;

use super::characters::quoted;
use super::invalid::{Confidence, InvalidValue, toml_string};
use super::{Value, read_text};
use crate::inventory::reader::{Node, Reader};

/// One argument of a command. It can be empty, and can contain any character except NUL.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Argument(String);

impl Deref for Argument {
    type Target = str;
    fn deref(&self) -> &str {
        &self.0
    }
}

impl Value for Argument {
    const EXPECTS: &'static str = "a string in quotes";
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        read_text(value, path, reader, |text| {
            if text.contains('\0') {
                let message = format!("is {}; an argument cannot contain the character U+0000", quoted(text));
                return Err(InvalidValue::new("HAC-E036", message).help("remove the character"));
            }
            Ok(Self(text.to_owned()))
        })
    }
    fn placeholder() -> Self {
        Self(String::new())
    }
}

/// A program and its arguments.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Command(Vec<Argument>);

impl Deref for Command {
    type Target = [Argument];
    fn deref(&self) -> &[Argument] {
        &self.0
    }
}

impl Value for Command {
    const EXPECTS: &'static str = <Vec<Argument>>::EXPECTS;
    const ELEMENT: Option<&'static str> = <Vec<Argument>>::ELEMENT;
    const REQUIRED: bool = false;
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        let is_list = |text: &str| DeValue::parse(text).is_ok_and(|value| value.get_ref().is_array());
        let Some(line) = reader.string(value).filter(|line| !is_list(line)) else {
            return Vec::read(value, path, reader).map(Self);
        };
        let (list, confidence) = as_list(&line);
        let note =
            if matches!(confidence, Confidence::Exact) { "" } else { ", because the line needs a shell" };
        let message = format!("is {}; expected a list of the program and its arguments", quoted(&line));
        let wording = format!("write {}VALUE{note}", reader.assignment(value, path));
        let invalid = InvalidValue::new("HAC-E012", message).propose_toml(confidence, list, &wording);
        reader.reject_value(invalid, value.span(), path);
        None
    }
    fn placeholder() -> Self {
        Self(Vec::new())
    }
}

/// Returns the TOML list that runs a command line. A list that starts a shell is only a guess.
pub(crate) fn as_list(line: &str) -> (String, Confidence) {
    let (words, confidence) = match plain_words(line) {
        Some(words) => (words, Confidence::Exact),
        None => (["sh", "-c", line].map(str::to_owned).into(), Confidence::Guess),
    };
    (format!("[{}]", words.iter().map(|word| toml_string(word)).collect::<Vec<_>>().join(", ")), confidence)
}

/// Splits a command line into words as a shell does. Returns `None` if a shell would do more than that.
fn plain_words(line: &str) -> Option<Vec<String>> {
    let (mut quote, mut is_escaped) = (None, false);
    for c in line.trim().chars() {
        match (quote, c) {
            _ if is_escaped => is_escaped = false,
            (None | Some('"'), '\\') => is_escaped = true,
            (None, '"' | '\'') => quote = Some(c),
            (Some(open), _) if open == c => quote = None,
            (None | Some('"'), '$' | '`') => return None,
            (None, _) if "|&;<>()*?~\n".contains(c) => return None,
            _ => {}
        }
    }
    let sets_variable = |word: &String| word.contains('=') && !word.starts_with('-');
    shlex::split(line).filter(|words| !words.first().is_some_and(sets_variable))
}
