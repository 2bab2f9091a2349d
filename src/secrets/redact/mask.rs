//! Replaces known secret values in text with their names.

use std::cmp::Reverse;

use super::forms::forms;
use crate::secrets::secret::Secret;

/// Every encoding of a set of secret values, each with its replacement label. A mask is expensive
/// to build, so reuse it for all lines of a text.
#[derive(Debug, Default)]
pub struct SecretMask(Vec<(Secret, String)>);

impl SecretMask {
    /// Builds a mask from pairs of name and value.
    pub(crate) fn new<'a>(values: impl Iterator<Item = (String, &'a str)>) -> Self {
        let labelled_forms = |(name, value)| {
            forms(value).into_iter().map(move |form| (Secret::new(form), format!("({name})")))
        };
        let mut all: Vec<(Secret, String)> = values.flat_map(labelled_forms).collect();
        // Replace longer values first. Otherwise a value that is a prefix of another would leave
        // the other's end visible.
        all.sort_by_key(|(form, _)| Reverse(form.expose().len()));
        Self(all)
    }

    /// Replaces every secret value in `text`, in any known encoding, with its name.
    pub fn redact(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, (form, name)| {
            if text.contains(form.expose()) { text.replace(form.expose(), name) } else { text }
        })
    }
}
