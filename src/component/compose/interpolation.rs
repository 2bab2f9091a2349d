//! Compose's variables: `$NAME`, `${NAME}`, `${NAME:-default}`, `${NAME:+other}`, `${NAME:?error}` and `$$`.

use std::collections::BTreeMap;

use super::problems::invalid;
use crate::base::problem::Problem;
use crate::base::span::SourceLocation;

/// The value of every secret, because the checks must give the same result without the secrets file.
pub(super) const SECRET: &str = "hacluster-secret-placeholder";
const MAX_NESTING: usize = 32;
const MAX_BYTES: usize = 1 << 20;

pub(super) type Variables = BTreeMap<String, String>;

/// The substitution of the variables in one value.
pub(super) struct Interpolation<'a> {
    pub(super) variables: &'a Variables,
    pub(super) at: &'a SourceLocation,
    /// Receives the first use of each variable that has neither a value nor a default.
    pub(super) unset: &'a mut BTreeMap<String, SourceLocation>,
}

impl Interpolation<'_> {
    pub(super) fn apply(&mut self, text: &str) -> Result<String, Problem> {
        self.expand(text, 0)
    }

    fn expand(&mut self, mut text: &str, depth: usize) -> Result<String, Problem> {
        let mut result = String::new();
        while let Some((before, after)) = text.split_once('$') {
            result.push_str(before);
            let (value, rest) = if let Some(braced) = after.strip_prefix('{') {
                let end = closing_brace(braced)
                    .filter(|_| depth < MAX_NESTING)
                    .ok_or_else(|| self.syntax_error())?;
                (self.expression(&braced[..end], depth)?, &braced[end + 1..])
            } else {
                match split_name(after) {
                    ("", _) => ("$".to_owned(), after.strip_prefix('$').unwrap_or(after)),
                    (name, rest) => (self.value(name), rest),
                }
            };
            result.push_str(&value);
            if result.len() > MAX_BYTES {
                return Err(invalid(self.at, "the value exceeds 1 MiB").help("shorten its variables"));
            }
            text = rest;
        }
        Ok(result + text)
    }

    /// Evaluates the text between the braces.
    fn expression(&mut self, text: &str, depth: usize) -> Result<String, Problem> {
        let (name, rest) = split_name(text);
        let operation = rest.strip_prefix(':');
        let value = self.variables.get(name).filter(|value| operation.is_none() || !value.is_empty());
        match (operation.unwrap_or(rest).split_at_checked(1), value) {
            _ if name.is_empty() => Err(self.syntax_error()),
            _ if rest.is_empty() => Ok(self.value(name)),
            (Some(("-" | "?", _)), Some(value)) => Ok(value.clone()),
            (Some(("-", other)), None) | (Some(("+", other)), Some(_)) => self.expand(other, depth + 1),
            (Some(("+", _)), None) => Ok(String::new()),
            (Some(("?", _)), None) => {
                Err(invalid(self.at, format!("the required variable {name} has no value"))
                    .help(format!("set {name} in `env` or `secrets` of [[compose]]")))
            }
            _ => Err(self.syntax_error()),
        }
    }

    fn value(&mut self, name: &str) -> String {
        let value = self.variables.get(name).cloned();
        if value.is_none() {
            self.unset.entry(name.to_owned()).or_insert_with(|| self.at.clone());
        }
        value.unwrap_or_default()
    }

    fn syntax_error(&self) -> Problem {
        invalid(self.at, "invalid variable syntax after `${`")
            .help("write ${NAME} or ${NAME:-default}; for a literal $, write $$")
    }
}

/// Splits `text` after the name of a variable, which is empty if `text` does not start with one.
fn split_name(text: &str) -> (&str, &str) {
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(text.len());
    text.split_at(if text.starts_with(|c: char| c.is_ascii_digit()) { 0 } else { end })
}

fn closing_brace(text: &str) -> Option<usize> {
    let mut open = 1_usize;
    for (offset, brace) in text.match_indices(['{', '}']) {
        open = if brace == "{" { open + 1 } else { open - 1 };
        if open == 0 {
            return Some(offset);
        }
    }
    text.rfind('}')
}
