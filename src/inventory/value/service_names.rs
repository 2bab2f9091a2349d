//! Syntax rules for values that are passed to S3, Kubernetes, DNS resolvers and web services.
//!
//! The rules accept everything that these services can use, which is often more than their
//! documentation recommends.

use super::characters::{at_most, is_not, only, quoted};
use super::dns_name::ascii_name;
use super::invalid::InvalidValue;
use super::url::host_and_port;

/// Checks a bucket or region. Ceph writes a tenant's bucket as `tenant:bucket`.
pub(crate) fn s3_name(text: &str) -> Result<(), InvalidValue> {
    if let Some(name) = text.strip_prefix("s3://").or_else(|| text.strip_suffix('/')) {
        return Err(is_not(text, "a plain name").correct(name));
    }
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
    let what = "the host and port of an HTTPS service";
    check_authority(text, endpoint_authority(text), what, "s3.example.org:9000")
}

/// Checks the registry part of an image reference, which has neither a scheme nor a path.
pub(crate) fn registry_host(text: &str) -> Result<(), InvalidValue> {
    check_authority(text, text, "the host and optional port of a registry", "ghcr.io")
}

/// Checks that `authority`, a part of `text`, is a host with an optional port.
fn check_authority(text: &str, authority: &str, what: &str, example: &str) -> Result<(), InvalidValue> {
    let is_valid = |authority: &str| authority.is_ascii() && host_and_port(authority).is_some();
    if is_valid(authority) {
        return Ok(());
    }
    let host = text.split_once("://").map_or(text, |(_, rest)| rest).split('/').next().unwrap_or_default();
    Err(if is_valid(host) { is_not(text, what).guess(host) } else { is_not(text, what).example(example) })
}

/// Checks the name of a DNS record, which unlike a host name may contain `_` and `*`.
pub(crate) fn record_name(text: &str) -> Result<(), InvalidValue> {
    let ascii = ascii_name(text);
    if !text.is_ascii() && ascii.is_ascii() {
        return Err(is_not(text, "the ASCII form of a DNS name").correct(&ascii));
    }
    only(text, |c| c.is_ascii_alphanumeric() || "-_.*".contains(c), "letters, digits and - _ . *")?;
    at_most(text, 254, "a DNS name")
}

/// Checks the name of an environment variable.
pub(crate) fn variable(text: &str) -> Result<(), InvalidValue> {
    let name = text.trim().trim_start_matches("export ");
    let name = name.strip_prefix('$').map_or(name, |rest| rest.trim_matches(['{', '}']));
    if name != text {
        return Err(is_not(text, "the plain name of a variable").correct(name));
    }
    only(text, |c| c.is_ascii() && c != '=', "printable ASCII characters except =")
}

/// Checks a user name of HTTP basic authentication, which can be an email address.
pub(crate) fn login(text: &str) -> Result<(), InvalidValue> {
    only(text, |c| c.is_ascii_alphanumeric() || "-_.@+".contains(c), "letters, digits and - _ . @ +")?;
    at_most(text, 253, "a user name")
}

/// Checks a key of a Kubernetes Secret or `ConfigMap`.
pub(crate) fn data_key(text: &str) -> Result<(), InvalidValue> {
    only(text, |c| c.is_ascii_alphanumeric() || "-_.".contains(c), "letters, digits and - _ .")?;
    at_most(text, 253, "a key in Kubernetes")
}
