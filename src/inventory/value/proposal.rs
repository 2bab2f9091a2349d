//! Checks the replacement that a type proposes for a string, so that a hint never leads to the next error.

use super::characters::{is_invisible, quoted};
use super::invalid::{Confidence, InvalidValue, Proposal, toml_string};
use crate::inventory::syntax::letters::to_ascii;

/// The maximum number of mistakes that one proposal corrects.
const MAX_CORRECTIONS: usize = 5;

/// The rule of a string type.
type Check<'c> = &'c dyn Fn(&str) -> Result<(), InvalidValue>;

/// Returns `invalid` with a proposal that `check` accepts, or with none. `expects` describes the type.
pub(crate) fn verified(invalid: InvalidValue, text: &str, check: Check<'_>, expects: &str) -> InvalidValue {
    let own = invalid.correction().map(|proposal| proposal.confidence);
    match corrected(text, check) {
        Some((fixed, confidence)) if own == Some(confidence) => {
            invalid.with_replacement(confidence, toml_string(&fixed))
        }
        Some((fixed, Confidence::Exact)) => invalid.correct(&fixed),
        Some((fixed, _)) => invalid.guess(&fixed),
        None => match invalid.proposal.as_deref().and_then(Proposal::text) {
            Some(text) if check(&text).is_err() => invalid.help(format!("write {expects}")),
            _ => invalid,
        },
    }
}

/// Returns a note that names the parts of `text` around `kept`, if `kept` is only a part of it.
pub(crate) fn omission(text: &str, kept: &str) -> Option<String> {
    let (before, after) = text.split_once(kept).filter(|_| kept.contains(char::is_alphanumeric))?;
    let parts = [before, after].into_iter().filter(|part| part.contains(char::is_alphanumeric));
    let parts: Vec<String> = parts.map(|part| quoted(part.trim())).collect();
    (!parts.is_empty()).then(|| format!("this leaves out {}", parts.join(" and ")))
}

/// Follows corrections until `check` accepts the text. Returns that text and the lowest confidence on the way.
fn corrected(text: &str, check: Check<'_>) -> Option<(String, Confidence)> {
    let (mut text, mut lowest) = (text.to_owned(), Confidence::Exact);
    for _ in 0..=MAX_CORRECTIONS {
        let Err(invalid) = check(&text) else { return Some((text, lowest)) };
        let cleaned = without_paste_damage(&text, &invalid);
        let lower = text.to_ascii_lowercase();
        let (next, confidence) = match invalid.correction() {
            _ if cleaned != text => (cleaned, Confidence::Exact),
            Some(proposal) => (proposal.text()?, proposal.confidence),
            None if lower != text => (lower, Confidence::Exact),
            None => return None,
        };
        (text, lowest) = (next, lowest.min(confidence));
    }
    None
}

/// Removes what copying a value adds: surrounding spaces and quotes, invisible characters and lookalikes.
fn without_paste_damage(text: &str, invalid: &InvalidValue) -> String {
    let visible: String = text.chars().filter(|c| invalid.code != "HAC-E036" || !is_invisible(*c)).collect();
    let trimmed = visible.trim();
    let unquoted = [('"', '"'), ('\'', '\''), ('“', '”'), ('<', '>')]
        .into_iter()
        .find_map(|(open, close)| trimmed.strip_prefix(open)?.strip_suffix(close))
        .unwrap_or(trimmed);
    to_ascii(unquoted).filter(|_| invalid.code == "HAC-E031").unwrap_or_else(|| unquoted.to_owned())
}
