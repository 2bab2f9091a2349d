//! Validation of DNS names and labels (RFC 1123). Node names follow the same rules.

use std::net::Ipv6Addr;

use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

use super::address::parse_ipv4;
use super::characters::{at_most, only, quoted};
use super::invalid::InvalidValue;
use crate::inventory::syntax::letters::{script, to_ascii};

/// Maximum length of a DNS label, and therefore of a node name.
const MAX_LABEL_LEN: usize = 63;

pub(crate) fn label(text: &str) -> Result<(), InvalidValue> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    if text.chars().any(|c| c.is_ascii_uppercase())
        && text.chars().all(|c| is_allowed(c.to_ascii_lowercase()))
    {
        let message = format!("is {}; names must be lower case", quoted(text));
        return Err(InvalidValue::new("HAC-E030", message).correct(&text.to_ascii_lowercase()));
    }
    only(text, is_allowed, "a-z, 0-9 and -").map_err(|invalid| match likely_label(text) {
        Some(label) => invalid.guess(&label),
        None => invalid,
    })?;
    at_most(text, MAX_LABEL_LEN, "a name")?;
    if text.starts_with('-') || text.ends_with('-') {
        let message = format!("is {}; a name must start and end with a letter or digit", quoted(text));
        let fixed = text.trim_matches('-');
        return Err(InvalidValue::new("HAC-E030", message).correct(fixed));
    }
    if text.chars().all(|c| c.is_ascii_digit()) {
        let message =
            format!("is {}; an all-digit name would be read as a number or an address", quoted(text));
        return Err(InvalidValue::new("HAC-E030", message).guess(&format!("node{text}")));
    }
    Ok(())
}

/// Returns the label for words that are joined by spaces or underscores, or for a host name with its domain.
fn likely_label(text: &str) -> Option<String> {
    let is_words = text.chars().all(|c| c.is_ascii_alphanumeric() || "-_. ".contains(c));
    let first = text.split('.').next().filter(|first| is_words && first.contains(char::is_alphabetic))?;
    Some(first.trim().replace([' ', '_'], "-"))
}

/// Checks a host name, or an IPv4 or IPv6 address.
pub(crate) fn host_or_address(text: &str) -> Result<(), InvalidValue> {
    if text.parse::<Ipv6Addr>().is_ok() {
        return Ok(());
    }
    dns_name(text)
}

/// Parses a host name, which may start with the wildcard label `*`, and converts it to lower case.
pub(crate) fn site_name(text: &str) -> Result<String, InvalidValue> {
    let invalid = |why: &str| InvalidValue::new("HAC-E030", format!("is {}; {why}", quoted(text)));
    let domain = text.trim_start_matches(['*', '.']);
    let is_wildcard = domain != text;
    if domain.contains('*') || (is_wildcard && !domain.trim_end_matches('.').contains('.')) {
        return Err(invalid("a wildcard must be the first label, followed by a domain with a dot")
            .help("use the form \"*.example.org\""));
    }
    if is_wildcard && text.strip_prefix("*.") != Some(domain) {
        return Err(invalid("a wildcard must be written as *.").guess(&format!("*.{domain}")));
    }
    let name = host_name(domain).map_err(|invalid| invalid.inside(text, domain))?.to_ascii_lowercase();
    Ok(if is_wildcard { format!("*.{name}") } else { name })
}

/// Parses a host name. A final dot is removed, and an international name is converted to its `xn--` form.
pub(crate) fn host_name(text: &str) -> Result<String, InvalidValue> {
    let name = ascii_name(text);
    dns_name(&name).map(|()| name)
}

/// Returns `text` without a final dot, and with each international label in its `xn--` form.
pub(crate) fn ascii_name(text: &str) -> String {
    let name = text.strip_suffix('.').filter(|name| !name.is_empty() && !name.ends_with('.')).unwrap_or(text);
    let labels: Option<Vec<String>> = name.split('.').map(ascii_label).collect();
    labels.map_or_else(|| name.to_owned(), |labels| labels.join("."))
}

fn ascii_label(label: &str) -> Option<String> {
    if label.is_ascii() {
        return Some(label.to_owned());
    }
    // A Latin word with a Cyrillic or Greek lookalike is a typing error, not an international name.
    let has_latin = label.chars().any(|c| c.is_ascii_alphabetic() || script(c) == "full-width");
    let mapped: String = label.nfkc().flat_map(char::to_lowercase).nfc().collect();
    let is_valid = mapped.chars().all(|c| c.is_alphanumeric() || is_combining_mark(c) || c == '-')
        && mapped.trim_matches('-') == mapped
        && mapped.chars().count() <= MAX_LABEL_LEN;
    if !is_valid || mapped.is_ascii() || (has_latin && to_ascii(label).is_some()) {
        return None;
    }
    punycode::encode(&mapped).ok().map(|encoded| format!("xn--{encoded}"))
}

/// Returns an error if `text` is a host name with something else around it.
fn check_bare(text: &str) -> Result<(), InvalidValue> {
    let invalid = |why: &str| InvalidValue::new("HAC-E030", format!("is {}, {why}", quoted(text)));
    if let Some((_, rest)) = text.split_once("://") {
        return Err(invalid("which is a URL, not a host name").correct(rest.trim_end_matches('/')));
    }
    if text.starts_with("*.") {
        return Err(invalid("but this key does not accept a wildcard").help("write each host name in full"));
    }
    let is_name = |name: &str| name.contains('.') && !name.contains(' ');
    if let Some((name, _)) = text.split_once([':', '/']).filter(|(name, _)| is_name(name)) {
        return Err(invalid("but a host name has neither a port nor a path").guess(name));
    }
    let ascii = ascii_name(text);
    if ascii != text {
        return Err(
            invalid("but this key takes only the ASCII form of a name, without a final dot").correct(&ascii)
        );
    }
    Ok(())
}

/// Checks a host name in ASCII, or an IPv4 address.
pub(crate) fn dns_name(text: &str) -> Result<(), InvalidValue> {
    check_bare(text)?;
    if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') {
        return parse_ipv4(text).map(drop);
    }
    only(text, |c| c.is_ascii_alphanumeric() || c == '-' || c == '.', "letters, digits, - and .")?;
    at_most(text, 253, "a host name")?;
    let bad = text.split('.').find(|part| {
        part.is_empty() || part.len() > MAX_LABEL_LEN || part.starts_with('-') || part.ends_with('-')
    });
    match bad {
        Some(part) => Err(InvalidValue::new(
            "HAC-E030",
            format!("is {}: {part:?} is not a valid DNS label", quoted(text)),
        )
        .help("each label must have 1 to 63 characters, and start and end with a letter or digit")),
        None => Ok(()),
    }
}
