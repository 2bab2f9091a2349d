//! Builds search patterns for secrets in each encoding in which they could leak: plain, quoted for
//! JSON, the shell or SQL, URL-encoded, and base64.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use aho_corasick::{AhoCorasick, BuildError};
use data_encoding::BASE64;

/// The maximum length of a pattern. It is long enough to identify a value.
const MAX_PATTERN_LEN: usize = 32;

#[derive(Debug, Clone, Default)]
pub struct SecretPatterns {
    /// The name of the secret of each search pattern.
    names: BTreeMap<String, String>,
    /// Finds all patterns in one pass. Clones share it until they get another pattern.
    searcher: Arc<OnceLock<Result<AhoCorasick, BuildError>>>,
}

impl SecretPatterns {
    pub fn add(&mut self, name: &str, value: &str) {
        if !self.names.contains_key(tail(value)) {
            self.names
                .extend(encodings(value).into_iter().map(|form| (tail(&form).to_owned(), name.to_owned())));
            self.searcher = Arc::default();
        }
    }

    /// Returns the names of the secrets that occur in `text`.
    pub fn find_in(&self, text: &str) -> BTreeSet<&str> {
        let searcher = self.searcher.get_or_init(|| AhoCorasick::new(self.names.keys()));
        if searcher.as_ref().is_ok_and(|searcher| !searcher.is_match(text)) {
            return BTreeSet::new();
        }
        let found = self.names.iter().filter(|(form, _)| text.contains(form.as_str()));
        found.map(|(_, name)| name.as_str()).collect()
    }

    /// Replaces the patterns in `text` with the names of their secrets.
    pub fn redact(&self, text: &str) -> String {
        self.names.iter().fold(text.to_owned(), |text, (form, name)| text.replace(form, &format!("[{name}]")))
    }

    /// Returns all patterns, one per line.
    pub fn lines(&self) -> String {
        self.names.keys().map(String::as_str).collect::<Vec<_>>().join("\n")
    }

    pub fn count(&self) -> usize {
        self.names.len()
    }
}

/// Returns the last `MAX_PATTERN_LEN` bytes of a value. The end is used because all keys of one
/// type start with the same bytes.
fn tail(form: &str) -> &str {
    let from = form.len().saturating_sub(MAX_PATTERN_LEN);
    form.get(from..).unwrap_or(form)
}

fn encodings(value: &str) -> Vec<String> {
    let json = serde_json::Value::from(value).to_string();
    let is_unreserved = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    let url = value.bytes().map(|byte| match byte {
        byte if is_unreserved(byte) => char::from(byte).to_string(),
        byte => format!("%{byte:02X}"),
    });
    let mut forms = vec![
        value.to_owned(),
        json[1..json.len() - 1].to_owned(),
        value.replace('\'', r"'\''"),
        value.replace('\'', "''"),
        url.collect(),
    ];
    // Inside a longer base64 text, such as a password after `user:`, the value can have any of
    // three alignments. Keep only the characters that do not depend on the surrounding bytes.
    for (padding, from) in [(0, 0), (1, 2), (2, 3)] {
        let bytes = [&[0_u8; 2][..padding], value.as_bytes()].concat();
        let text = BASE64.encode(&bytes);
        forms.extend(text.get(from..bytes.len() * 4 / 3).map(str::to_owned));
    }
    forms
}
