//! Credentials of a fixed format, derived from a secret that can be any text.

use data_encoding::BASE64;

use crate::secrets::scram::{hmac, hmac_hex};
use crate::secrets::secret::Secret;

/// Returns a token in the format of a UUID.
pub(crate) fn derived_uuid(secret: &str) -> String {
    let hex = hmac_hex(&Secret::new(secret), "uuid");
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..32]].join("-")
}

/// Returns a 32-byte key in Base64.
pub(crate) fn derived_key(secret: &str) -> String {
    BASE64.encode(&hmac(secret.as_bytes(), b"key"))
}
