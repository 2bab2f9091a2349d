//! Describes a host key that a host has presented.

use russh::keys::PublicKey;

use super::fingerprint::{fingerprint, key_file};

/// A key that a host has presented, which is not necessarily trusted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OfferedKey {
    /// The key type, such as `ssh-ed25519`.
    pub kind: String,
    /// The fingerprint, in the form `SHA256:...`.
    pub fingerprint: String,
    /// The path of the public key file on the host.
    pub file: String,
    pub(super) key: PublicKey,
}

impl OfferedKey {
    pub(super) fn new(key: PublicKey) -> Self {
        Self {
            kind: key.algorithm().as_str().to_owned(),
            fingerprint: fingerprint(key.key_data()),
            file: key_file(&key),
            key,
        }
    }
}
