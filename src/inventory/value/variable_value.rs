//! The value of an environment variable, which can refer to secrets and to values that hacluster provides.
//!
//! A reference is `${secret://NAME}` or `${hacluster.NAME}`, optionally with `|url` before the brace. A value that
//! consists of `secret://NAME` is a reference too. All other text is literal.

use serde::Serialize;
use serde_json::Value as Json;
use toml::de::DeValue;

use super::choice::Scalar;
use super::invalid::InvalidValue;
use super::text::SecretName;
use super::{Value, read_text};
use crate::inventory::reader::{Node, Reader};

const SECRET: &str = "secret://";
const GIVEN: &str = "hacluster.";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum PartKind {
    Text,
    Secret,
    Given,
}

/// Literal text, or the name in a reference.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(crate) struct Part<'t> {
    pub(crate) kind: PartKind,
    pub(crate) text: &'t str,
    /// Whether the value is to be percent-encoded.
    is_url: bool,
}

impl<'t> Part<'t> {
    /// Splits `text` at its references. A reference without a closing brace is literal text.
    pub(crate) fn split(text: &'t str) -> Vec<Self> {
        let part = |kind, text| Self { kind, text, is_url: false };
        if let Some(name) = text.strip_prefix(SECRET) {
            return vec![part(PartKind::Secret, name)];
        }
        let (mut parts, mut rest) = (Vec::new(), text);
        while let Some((before, (inside, after))) =
            find_reference(rest).and_then(|at| Some((&rest[..at], rest[at + 2..].split_once('}')?)))
        {
            let name = inside.strip_suffix("|url").unwrap_or(inside);
            let reference = match name.strip_prefix(SECRET) {
                Some(name) => part(PartKind::Secret, name),
                None => part(PartKind::Given, name.trim_start_matches(GIVEN)),
            };
            parts.extend([part(PartKind::Text, before), Self { is_url: name != inside, ..reference }]);
            rest = after;
        }
        parts.push(part(PartKind::Text, rest));
        parts
    }

    /// Returns the names in the references of `kind`.
    pub(crate) fn names(text: &'t str, kind: PartKind) -> impl Iterator<Item = &'t str> {
        Self::split(text).into_iter().filter(move |part| part.kind == kind).map(|part| part.text)
    }
}

/// Returns the position of the first reference.
fn find_reference(text: &str) -> Option<usize> {
    let is_reference = |at: &usize| [SECRET, GIVEN].iter().any(|prefix| text[at + 2..].starts_with(prefix));
    text.match_indices("${").map(|(at, _)| at).find(is_reference)
}

/// A string of any text, a boolean or a number. A number that would print differently keeps its written form.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(transparent)]
pub(crate) struct VariableValue(Json);

pub(crate) fn check(text: &str) -> Result<(), InvalidValue> {
    let invalid = |message: String, help: &str| Err(InvalidValue::new("HAC-E030", message).help(help));
    if text.contains('\0') {
        return invalid("contains U+0000, which ends a variable".to_owned(), "remove the character");
    }
    if Part::names(text, PartKind::Text).any(|text| find_reference(text).is_some()) {
        return invalid("has a reference without an end".to_owned(), "close the reference with }");
    }
    match Part::names(text, PartKind::Secret).find_map(|name| SecretName::of(name).err()) {
        Some(why) => invalid(
            format!("refers to a secret whose name {why}"),
            "inside longer text, write ${secret://NAME} or ${secret://NAME|url}",
        ),
        None => Ok(()),
    }
}

impl Value for VariableValue {
    const EXPECTS: &'static str = Scalar::EXPECTS;

    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        if let DeValue::String(_) = value.get_ref() {
            return read_text(value, path, reader, |text| check(text).map(|()| Self(Json::from(text))));
        }
        let scalar = serde_json::to_value(Scalar::read(value, path, reader)?).ok()?;
        let written = reader.raw(value);
        let printed = scalar.to_string();
        let is_changed = scalar.is_number() && printed != written.replace('_', "");
        Some(Self(if is_changed { Json::from(written) } else { scalar }))
    }

    fn placeholder() -> Self {
        Self(Json::from(""))
    }
}
