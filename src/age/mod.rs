//! Encryption at rest, using the external `age` program.
//!
//! A file is encrypted to recipients (public keys) and decrypted with an `Identity` (a private
//! key). `Age` locates and runs the program, and known failures are translated to `AgeError`.
//!
//! Plaintext passes only through pipes. Plugins are never executed: recipients and identities that
//! name one are rejected, and age runs without a `PATH`.

mod identity;
mod program;
mod recipient;

pub use identity::{Identity, candidates};
pub use program::{Age, generate_key, open, seal};
pub use recipient::check as check_recipient;

/// An error from encrypting or decrypting with age.
#[derive(Debug, thiserror::Error)]
pub enum AgeError {
    #[error(
        "the program age is not installed here; it encrypts and decrypts (Debian, Ubuntu: apt-get install age)"
    )]
    NoProgram,
    #[error(
        "no key to read it with; name one with --identity FILE or HACLUSTER_AGE_KEY_FILE (looked for {looked})"
    )]
    NoIdentity { looked: String },
    #[error("{path}: readable by others (mode {mode:04o}), so it is not used; run `chmod 600 {path}`")]
    OpenIdentity { path: String, mode: u32 },
    #[error("{path}: {why}")]
    BadIdentity { path: String, why: &'static str },
    #[error("{path}: {source}")]
    Io { path: String, source: std::io::Error },
    #[error("it is encrypted to none of the keys here ({keys})")]
    NotForUs { keys: String },
    #[error("the key {key} is locked with a passphrase that nobody gave")]
    Locked { key: String },
    #[error("it was changed or cut since it was encrypted; restore it from git or a backup")]
    Damaged,
    /// Any other failure, with age's own message. age never includes the plaintext in a message.
    #[error("age says: {0}")]
    Said(String),
}

impl AgeError {
    /// Returns whether only a key, a passphrase or the program is missing. Commands that do not
    /// require secrets can then continue.
    pub fn lacks_key(&self) -> bool {
        matches!(
            self,
            Self::NoProgram | Self::NoIdentity { .. } | Self::NotForUs { .. } | Self::Locked { .. }
        )
    }
}
