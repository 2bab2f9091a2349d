//! Owns hiding known values in texts. Must not know which values there are.

use std::cmp::Reverse;

use super::forms::forms;
use crate::secret::Secret;

/// Every form of some values, with the words that stand for it. It is costly to make: keep
/// it for all lines of a text.
#[derive(Debug, Default)]
pub struct Mask(Vec<(Secret, String)>);

impl Mask {
    /// Of names and their values.
    pub(super) fn new<'a>(values: impl Iterator<Item = (String, &'a str)>) -> Self {
        let named = |(name, value)| {
            forms(value).into_iter().map(move |form| (Secret::new(form), format!("({name})")))
        };
        let mut all: Vec<(Secret, String)> = values.flat_map(named).collect();
        // One may begin as another does: the longer one first, or its end would be seen.
        all.sort_by_key(|(form, _)| Reverse(form.expose().len()));
        Self(all)
    }

    /// Replaces every value in `text` by its name, in whatever form it stands there.
    pub fn hide(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, (form, name)| {
            if text.contains(form.expose()) { text.replace(form.expose(), name) } else { text }
        })
    }
}
