//! Public keys and their fingerprints.

use ssh_key::PublicKey;

use super::characters::{is_not, quoted};
use super::invalid::InvalidValue;
use crate::secrets::age::check_recipient;

/// Checks a key to which hacluster encrypts.
pub(crate) fn recipient(text: &str) -> Result<(), InvalidValue> {
    check_recipient(text).map_err(|error| {
        InvalidValue::new("HAC-E062", format!("is {}, {}", quoted(text), error.why)).help(error.fix)
    })
}

/// Checks a key to which `age` encrypts on a node, where RSA keys and plugins work too.
pub(crate) fn age_recipient(text: &str) -> Result<(), InvalidValue> {
    if text.starts_with("ssh-rsa ") {
        return ssh_public_key(text);
    }
    let is_plugin =
        |rest: &str| rest.contains('1') && rest.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    if text.strip_prefix("age1").is_some_and(is_plugin) { Ok(()) } else { recipient(text) }
}

/// Checks a line of `authorized_keys`: optional options, the key type, the key and an optional comment.
pub(crate) fn ssh_public_key(text: &str) -> Result<(), InvalidValue> {
    let words: Vec<&str> = text.split_ascii_whitespace().collect();
    let is_key = |pair: &[&str]| PublicKey::from_openssh(&pair.join(" ")).is_ok();
    if text.starts_with('#') || words.windows(2).any(is_key) {
        return Ok(());
    }
    // The message omits the value, which can be a private key.
    Err(InvalidValue::new("HAC-E030", "is not a complete SSH public key")
        .help("paste the content of a file such as ~/.ssh/id_ed25519.pub"))
}

/// Parses the fingerprint of an `OpenPGP` key, and removes the spaces with which `gpg` prints it.
pub(crate) fn fingerprint(text: &str) -> Result<String, InvalidValue> {
    let digits = text.strip_prefix("0x").unwrap_or(text).replace(' ', "");
    if digits.len() == 40 && digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Ok(digits);
    }
    Err(is_not(text, "a fingerprint of 40 hexadecimal digits")
        .help("copy the full fingerprint from the vendor's announcement"))
}
