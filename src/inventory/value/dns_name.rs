//! Validation of DNS names and labels (RFC 1123). Node names follow the same rules.

use std::net::Ipv6Addr;

use super::address::parse_ipv4;
use super::characters::{at_most, only, quoted};
use super::invalid::InvalidValue;

/// Maximum length of a DNS label, and therefore of a node name.
const MAX_LABEL_LEN: usize = 63;

pub(crate) fn label(text: &str) -> Result<(), InvalidValue> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    if text.chars().any(|c| c.is_ascii_uppercase())
        && text.chars().all(|c| is_allowed(c.to_ascii_lowercase()))
    {
        let message = format!("is {}; names must be lower case", quoted(text));
        return Err(
            InvalidValue::new("HAC-E030", message).help(format!("write \"{}\"", text.to_ascii_lowercase()))
        );
    }
    only(text, is_allowed, "a-z, 0-9 and -")?;
    at_most(text, MAX_LABEL_LEN, "a name")?;
    if text.starts_with('-') || text.ends_with('-') {
        let message = format!("is {}; a name must start and end with a letter or digit", quoted(text));
        let fixed = text.trim_matches('-');
        return Err(InvalidValue::new("HAC-E030", message).help(format!("write \"{fixed}\"")));
    }
    if text.chars().all(|c| c.is_ascii_digit()) {
        let message =
            format!("is {}; an all-digit name would be read as a number or an address", quoted(text));
        return Err(InvalidValue::new("HAC-E030", message).help(format!("write for example \"node{text}\"")));
    }
    Ok(())
}

/// Checks a host name, or an IPv4 or IPv6 address.
pub(crate) fn host_or_address(text: &str) -> Result<(), InvalidValue> {
    if text.parse::<Ipv6Addr>().is_ok() {
        return Ok(());
    }
    let is_numeric = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    if is_numeric { parse_ipv4(text).map(drop) } else { dns_name(text) }
}

/// Checks a host name, which may start with the wildcard label `*`.
pub(crate) fn site_name(text: &str) -> Result<(), InvalidValue> {
    dns_name(text.strip_prefix("*.").filter(|domain| domain.contains('.')).unwrap_or(text))
}

pub(crate) fn dns_name(text: &str) -> Result<(), InvalidValue> {
    if let Some((_, rest)) = text.split_once("://") {
        let message = format!("is {}, which is a URL, not a host name", quoted(text));
        return Err(
            InvalidValue::new("HAC-E030", message).help(format!("write \"{}\"", rest.trim_end_matches('/')))
        );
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
