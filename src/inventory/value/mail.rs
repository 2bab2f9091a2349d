//! Email addresses and mail servers.

use super::characters::{is_not, quoted};
use super::dns_name::host_name;
use super::invalid::{Confidence, InvalidValue};
use super::url::host_and_port;

/// Parses an address as RFC 5322 defines it, without quoting and comments. The domain can be a local host name.
pub(crate) fn mailbox(text: &str) -> Result<String, InvalidValue> {
    if let Some((_, address)) = text.strip_suffix('>').and_then(|rest| rest.rsplit_once('<')) {
        let message = format!("is {}, but this key takes an address without a display name", quoted(text));
        return Err(InvalidValue::new("HAC-E030", message).correct(address));
    }
    if let Some(address) = text.strip_prefix("mailto:") {
        return Err(is_not(text, "an email address").correct(address));
    }
    let is_atom = |atom: &str| {
        !atom.is_empty()
            && atom.chars().all(|c| c.is_ascii_alphanumeric() || "!#$%&'*+-/=?^_`{|}~".contains(c))
    };
    let parts = text.split_once('@').filter(|(local_part, _)| local_part.split('.').all(is_atom));
    let address =
        parts.and_then(|(local_part, domain)| Some(format!("{local_part}@{}", host_name(domain).ok()?)));
    address.ok_or_else(|| is_not(text, "one email address").help("use the form \"me@example.org\""))
}

/// Parses an address that can receive mail from the Internet.
pub(crate) fn email(text: &str) -> Result<String, InvalidValue> {
    let address = mailbox(text)?;
    if address.rsplit('@').next().is_some_and(|domain| domain.contains('.')) {
        return Ok(address);
    }
    Err(is_not(text, "an email address in a public domain").help("use the form \"me@example.org\""))
}

/// Parses `HOST` or `HOST:PORT` of an SMTP server.
pub(crate) fn mail_server(text: &str) -> Result<String, InvalidValue> {
    let invalid = || is_not(text, "the host and optional port of a mail server");
    if let Some((scheme, rest)) = text.split_once("://") {
        let server = rest.trim_end_matches('/');
        let port = if ["smtps", "ssl"].contains(&scheme) && !server.contains(':') { ":465" } else { "" };
        let confidence = if scheme.starts_with("smtp") { Confidence::Exact } else { Confidence::Guess };
        return Err(invalid().propose(confidence, &format!("{server}{port}"), "write VALUE"));
    }
    match host_and_port(text).filter(|_| text.is_ascii()) {
        // A template takes any colon for the start of a port.
        Some((host, None)) if host.contains(':') => Ok(format!("{host}:587")),
        Some(_) => Ok(text.to_owned()),
        None => Err(invalid().example("smtp.example.org:587")),
    }
}
