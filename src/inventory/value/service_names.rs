//! Syntax rules for values that are passed to S3, Kubernetes, DNS resolvers and web services.
//!
//! The rules accept everything that these services can use, which is often more than their
//! documentation recommends.

use super::characters::{at_most, only, quoted};
use super::invalid::InvalidValue;

fn invalid(text: &str, what: &str, example: &str) -> InvalidValue {
    InvalidValue::new("HAC-E030", format!("is {}, which is not {what}", quoted(text)))
        .help(format!("write for example \"{example}\""))
}

/// Checks a bucket or region. Ceph writes a tenant's bucket as `tenant:bucket`.
pub(crate) fn s3_name(text: &str) -> Result<(), InvalidValue> {
    only(text, |c| c.is_ascii_alphanumeric() || "-_.:".contains(c), "letters, digits and - _ . :")?;
    at_most(text, 255, "a name in S3")
}

/// Returns the host and port of an endpoint.
pub(crate) fn endpoint_authority(text: &str) -> &str {
    let text = text.strip_prefix("https://").unwrap_or(text);
    text.strip_suffix('/').unwrap_or(text)
}

/// Checks `host` or `host:port`, which may be written as an HTTPS URL without a path.
pub(crate) fn endpoint(text: &str) -> Result<(), InvalidValue> {
    if text.starts_with("http://") {
        let message = format!("is {}, but only HTTPS is supported", quoted(text));
        return Err(InvalidValue::new("HAC-E030", message)
            .help("enable TLS on the server, and write its host and port, such as \"s3.example.org:9000\""));
    }
    let authority = endpoint_authority(text);
    let host = match authority.rsplit_once(':') {
        Some((host, port)) if port.parse::<u16>().is_ok() && !port.starts_with('+') => host,
        _ => authority,
    };
    let is_valid = match host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        Some(address) => address.parse::<std::net::Ipv6Addr>().is_ok(),
        None => !host.is_empty() && host.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c)),
    };
    if is_valid {
        Ok(())
    } else {
        Err(invalid(text, "the host and port of an HTTPS service", "s3.example.org:9000"))
    }
}

/// Refuses the characters that a URL cannot contain without percent-encoding.
pub(crate) fn url(text: &str) -> Result<(), InvalidValue> {
    let is_allowed = |c: char| c.is_alphanumeric() || "-._~:/?#[]@!$&'()*+,;=%".contains(c);
    only(text, is_allowed, "the characters of a URL; write others as %XX")
}

/// Checks the registry part of an image reference, which has neither a scheme nor a path.
pub(crate) fn registry_host(text: &str) -> Result<(), InvalidValue> {
    if text.contains('/') || endpoint(text).is_err() {
        return Err(invalid(text, "the host and optional port of a registry", "ghcr.io"));
    }
    Ok(())
}

pub(crate) fn image(text: &str) -> Result<(), InvalidValue> {
    only(text, |c| c.is_ascii_alphanumeric() || "-_./:@[]".contains(c), "letters, digits and - _ . / : @ [ ]")
}

/// Returns the number that a Kubernetes quantity such as `50m`, `1.5Gi` or `1e9` stands for.
pub(crate) fn parse_quantity(text: &str) -> Option<f64> {
    let unsigned = text.trim_matches(' ').trim_start_matches('+');
    let end = unsigned.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(unsigned.len());
    let (number, suffix) = unsigned.split_at(end);
    let decimal = (-3..)
        .zip(["n", "u", "m", "", "k", "M", "G", "T", "P", "E"])
        .map(|(n, name)| (name, 1e3_f64.powi(n)));
    let binary = (1..).zip(["Ki", "Mi", "Gi", "Ti", "Pi", "Ei"]).map(|(n, name)| (name, 1024_f64.powi(n)));
    let unit = decimal.chain(binary).find(|(name, _)| *name == suffix).map(|(_, factor)| factor);
    let exponent = || Some(10_f64.powi(suffix.strip_prefix(['e', 'E'])?.parse().ok()?));
    Some(number.parse::<f64>().ok()? * unit.or_else(exponent)?)
}

pub(crate) fn quantity(text: &str) -> Result<(), InvalidValue> {
    let is_size = text.contains(['b', 'B']);
    let example = if is_size { "256Mi" } else { "1" };
    parse_quantity(text).map(drop).ok_or_else(|| invalid(text, "a Kubernetes quantity", example))
}

/// Checks the name of a DNS record, which unlike a host name may contain `_` and `*`.
pub(crate) fn record_name(text: &str) -> Result<(), InvalidValue> {
    only(text, |c| c.is_ascii_alphanumeric() || "-_.*".contains(c), "letters, digits and - _ . *")?;
    at_most(text, 254, "a DNS name")
}

/// Checks the name of an environment variable in a pod.
pub(crate) fn variable(text: &str) -> Result<(), InvalidValue> {
    only(text, |c| c.is_ascii() && c != '=', "printable ASCII characters except =")
}

/// Checks a key of a Kubernetes Secret or `ConfigMap`.
pub(crate) fn data_key(text: &str) -> Result<(), InvalidValue> {
    only(text, |c| c.is_ascii_alphanumeric() || "-_.".contains(c), "letters, digits and - _ .")?;
    at_most(text, 253, "a key in Kubernetes")
}
