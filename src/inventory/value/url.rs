//! URLs and their parts: origins, paths, and hosts with a port.

use std::net::Ipv6Addr;

use super::characters::{is_not, not_empty, only, quoted};
use super::dns_name::ascii_name;
use super::invalid::InvalidValue;
use crate::base::url::UrlParts;

fn is_http(scheme: &str) -> bool {
    scheme.eq_ignore_ascii_case("http") || scheme.eq_ignore_ascii_case("https")
}

/// Parses `HOST` or `HOST:PORT`. An IPv6 address must be in brackets, which the result keeps.
pub(crate) fn host_and_port(text: &str) -> Option<(&str, Option<u16>)> {
    let (host, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
        Some((host, port)) => {
            (host, Some(port.parse::<u16>().ok().filter(|n| *n > 0 && !port.starts_with('+'))?))
        }
        None => (text, None),
    };
    let is_label = |label: &str| {
        !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
    };
    let is_valid = match host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        Some(address) => address.parse::<Ipv6Addr>().is_ok(),
        None => ascii_name(host).split('.').all(is_label),
    };
    is_valid.then_some((host, port))
}

fn check_url_characters(text: &str) -> Result<(), InvalidValue> {
    let is_allowed = |c: char| c.is_alphanumeric() || "-._~:/?#[]@!$&'()*+,;=%".contains(c);
    only(text, is_allowed, "the characters of a URL; write others as %XX")
}

/// Checks a URL of any scheme. The scheme can be missing, because some programs take `HOST:PORT` as a URL.
pub(crate) fn url(text: &str) -> Result<(), InvalidValue> {
    check_url_characters(text)?;
    let (scheme, rest) = text.split_at(text.find([':', '/', ';']).unwrap_or_default());
    let address = rest.trim_start_matches([':', '/', ';']);
    let separator = &rest[..rest.len() - address.len()];
    if is_http(scheme) && separator.contains('/') && separator != "://" {
        return Err(is_not(text, "a URL").correct(&format!("{scheme}://{address}")));
    }
    let Some(UrlParts { authority, .. }) = UrlParts::split(text).filter(|url| is_http(url.scheme)) else {
        return Ok(());
    };
    match (UrlParts::split(address), host_and_port(authority.rsplit('@').next().unwrap_or_default())) {
        (Some(inner), _) if is_http(inner.scheme) => Err(is_not(text, "a URL").guess(address)),
        (_, None) => {
            Err(is_not(text, "a URL with a valid host and port")
                .help("use the form \"https://HOST:PORT/PATH\""))
        }
        _ => Ok(()),
    }
}

/// Checks a URL whose scheme is `http` or `https`.
pub(crate) fn http_url(text: &str) -> Result<(), InvalidValue> {
    url(text)?;
    let invalid = || is_not(text, "an http:// or https:// URL");
    match text.split_once("://") {
        Some((scheme, _)) if is_http(scheme) => Ok(()),
        Some((_, rest)) => Err(invalid().guess(&format!("https://{rest}"))),
        // A server that is named by its address rarely has a certificate.
        None if text
            .split([':', '/'])
            .next()
            .is_some_and(|host| host.parse::<std::net::Ipv4Addr>().is_ok()) =>
        {
            Err(invalid().guess(&format!("http://{text}")))
        }
        None if text.contains(['.', ':']) => Err(invalid().guess(&format!("https://{text}"))),
        None => Err(invalid().example("https://example.org")),
    }
}

/// Parses an origin, and returns it as a browser sends it. `*` stands for every origin.
pub(crate) fn origin(text: &str) -> Result<String, InvalidValue> {
    if ["*", "null", "file://"].contains(&text) {
        return Ok(text.to_owned());
    }
    let invalid = |why: &str| InvalidValue::new("HAC-E030", format!("is {}; {why}", quoted(text)));
    if text.split('/').take(3).any(|part| part.contains('*')) {
        return Err(invalid("an origin cannot contain a wildcard").help("list each origin in full"));
    }
    url(text)?;
    let Some(UrlParts { scheme, authority, target, fragment, .. }) = UrlParts::split(text) else {
        let scheme = if text.starts_with("localhost") { "http" } else { "https" };
        return Err(invalid("an origin starts with its scheme").guess(&format!("{scheme}://{text}")));
    };
    if !["", "/"].contains(&target) || fragment.is_some() {
        return Err(invalid("an origin has no path").correct(&format!("{scheme}://{authority}")));
    }
    let Some((host, port)) = host_and_port(authority).filter(|_| !scheme.is_empty()) else {
        return Err(
            invalid("an origin is a scheme, a host and an optional port").example("https://www.example.org")
        );
    };
    let scheme = scheme.to_ascii_lowercase();
    let port = port.filter(|port| ![("http", 80), ("https", 443)].contains(&(scheme.as_str(), *port)));
    let host = if host.is_ascii() { host.to_owned() } else { ascii_name(host) }.to_ascii_lowercase();
    Ok(format!("{scheme}://{host}{}{target}", port.map_or_else(String::new, |port| format!(":{port}"))))
}

/// Checks the path of a health check. Kubernetes adds a missing first slash.
pub(crate) fn probe_path(text: &str) -> Result<(), InvalidValue> {
    not_empty(text)?;
    let invalid = || is_not(text, "the path of a URL");
    let url = text.split_whitespace().filter_map(UrlParts::split).find(|url| is_http(url.scheme));
    match url {
        Some(UrlParts { target: path, .. }) => Err(invalid().guess(if path.is_empty() { "/" } else { path })),
        None if text.contains(' ') => Err(invalid().help("write only the path, with %20 for a space")),
        None => Ok(()),
    }
}

/// Checks the path of a URL, with an optional query.
pub(crate) fn url_path(text: &str) -> Result<(), InvalidValue> {
    probe_path(text)?;
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-._~:/?@!$&'()*+,;=%".contains(c);
    only(text, is_allowed, "letters, digits and the punctuation of a URL; write others as %XX")?;
    if text.starts_with('/') {
        return Ok(());
    }
    let message = format!("is {}; the path of a URL must start with /", quoted(text));
    Err(InvalidValue::new("HAC-E030", message).correct(&format!("/{text}")))
}
