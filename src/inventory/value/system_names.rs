//! Syntax rules for Linux user and interface names, Debian package versions, PostgreSQL names and proxy
//! URLs.

use super::characters::{at_most, not_empty, only, quoted};
use super::invalid::InvalidValue;
use super::url::host_and_port;

/// Checks a package version according to Debian Policy 5.6.12.
pub(crate) fn package_version(text: &str) -> Result<(), InvalidValue> {
    let allowed = |c: char| c.is_ascii_alphanumeric() || ".+-~:".contains(c);
    only(text, allowed, "a-z, A-Z, 0-9 and . + - ~ :")?;
    if !text.starts_with(|c: char| c.is_ascii_digit()) {
        let message = format!("is {}; a package version must start with a digit", quoted(text));
        return Err(InvalidValue::new("HAC-E030", message)
            .help("copy the version from `apt-cache policy PACKAGE` on a node, such as \"17.6-0+deb13u1\""));
    }
    Ok(())
}

pub(crate) fn user(text: &str) -> Result<(), InvalidValue> {
    only(text, |c| c.is_ascii_alphanumeric() || "-_.".contains(c), "letters, digits, -, _ and .")?;
    at_most(text, 32, "a user name")?;
    if text.starts_with(['-', '.']) || text.starts_with(|c: char| c.is_ascii_digit()) {
        let message = format!("is {}; a user name must start with a letter or _", quoted(text));
        return Err(
            InvalidValue::new("HAC-E030", message).help("write an existing account, such as \"root\"")
        );
    }
    Ok(())
}

/// Checks the name of a role, database or schema, which can contain any printable character.
pub(crate) fn postgres_name(text: &str) -> Result<(), InvalidValue> {
    not_empty(text)?;
    // PostgreSQL truncates names to 63 bytes (NAMEDATALEN is 64, including the final NUL).
    at_most(text, 63, "a name in PostgreSQL")?;
    if text.len() > 63 {
        let message = format!(
            "is {} with {} bytes; the limit for a name in PostgreSQL is 63",
            quoted(text),
            text.len()
        );
        return Err(InvalidValue::new("HAC-E030", message)
            .help("shorten the name; a character outside ASCII takes 2 to 4 bytes"));
    }
    Ok(())
}

/// Checks the name of a PostgreSQL extension, which is also the name of its control file.
pub(crate) fn extension_name(text: &str) -> Result<(), InvalidValue> {
    only(text, |c| c.is_ascii_alphanumeric() || "-_.$".contains(c), "letters, digits and - _ . $")?;
    postgres_name(text)
}

/// Checks a proxy URL. Credentials are rejected, because they would be visible in the process list.
pub(crate) fn proxy(text: &str) -> Result<(), InvalidValue> {
    let allowed = |c: char| c.is_ascii_alphanumeric() || "-.:/[]".contains(c);
    only(text, allowed, "letters, digits and - . : / [ ]")?;
    let authority = text.strip_prefix("http://").map(|rest| rest.strip_suffix('/').unwrap_or(rest));
    if authority.is_none_or(|authority| host_and_port(authority).is_none()) {
        let message = format!("is {}; a proxy must have the form http://ADDRESS:PORT", quoted(text));
        let invalid = InvalidValue::new("HAC-E030", message);
        return Err(match host_and_port(text) {
            Some(_) => invalid.correct(&format!("http://{text}")),
            None => invalid.example("http://192.168.15.1:3128"),
        });
    }
    Ok(())
}

pub(crate) fn interface(text: &str) -> Result<(), InvalidValue> {
    // `ip` displays a stacked interface as `name@parent`.
    if let Some((name, _)) = text.split_once('@').filter(|(name, _)| interface(name).is_ok()) {
        let message = format!("is {}; the part after @ is the parent interface of {name}", quoted(text));
        return Err(InvalidValue::new("HAC-E030", message).correct(name));
    }
    only(text, |c| c.is_ascii_alphanumeric() || "-_.:".contains(c), "letters, digits, -, _, . and :")?;
    // Linux limits interface names to 15 bytes (IFNAMSIZ is 16, including the final NUL).
    at_most(text, 15, "an interface name")
}
