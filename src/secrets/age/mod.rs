//! Encryption at rest in the age format.
//!
//! A file is encrypted to recipients (public keys) and decrypted with an `Identity` (a private
//! key). Plugins are never executed: recipients and identities that name one are rejected.

#![expect(
    deprecated,
    reason = "operators have X25519 and SSH keys, and the age program of Debian reads no others"
)]

mod cipher;
mod identity;
mod recipient;

pub use cipher::{decrypt, encrypt, generate_key};
pub use identity::{Identity, PassphrasePrompt, identity_paths};
pub use recipient::check as check_recipient;

/// An error from encrypting or decrypting with age.
#[derive(Debug, thiserror::Error)]
pub enum AgeError {
    #[error(
        "no decryption key found; specify one with --identity FILE or HACLUSTER_AGE_KEY_FILE (looked for {looked})"
    )]
    NoIdentity { looked: String },
    #[error("{path}: readable by others (mode {mode:04o}), so it is not used; run `chmod 600 {path}`")]
    InsecureIdentity { path: String, mode: u32 },
    #[error("{path}: {why}")]
    BadIdentity { path: String, why: &'static str },
    #[error("{path}: {source}")]
    Io { path: String, source: std::io::Error },
    #[error("cannot decrypt: no key matches a recipient (tried {keys})")]
    NoMatchingKey { keys: String },
    #[error("the key {key} requires a passphrase, which was missing or incorrect")]
    Locked { key: String },
    #[error("the encrypted file is corrupt or truncated; restore it from git or a backup")]
    Corrupt,
    #[error("cannot encrypt: {0}")]
    Encryption(String),
}

impl AgeError {
    /// Returns whether the error is a missing key or passphrase. Commands that do not
    /// require secrets can continue after such an error.
    pub fn is_missing_key(&self) -> bool {
        matches!(self, Self::NoIdentity { .. } | Self::NoMatchingKey { .. } | Self::Locked { .. })
    }
}
