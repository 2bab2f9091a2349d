//! Finds the operator's default SSH key, for use as an age recipient of the secrets file.

use std::{env, fs};

use crate::base::plain_file::without_bom;
use crate::transport::identity::{KeyFile, read_key_file};

/// Returns the user's `~/.ssh/id_ed25519.pub` in the form that `recipients` accepts.
pub(crate) fn default_public_key() -> Option<String> {
    let own = fs::read_to_string(env::home_dir()?.join(".ssh/id_ed25519.pub")).ok()?;
    let own = without_bom(&own);
    own.starts_with("ssh-ed25519 ").then(|| own.trim().to_owned())
}

/// Returns the public key only if the private key has no passphrase.
pub(crate) fn usable_public_key() -> Option<String> {
    let private = env::home_dir()?.join(".ssh/id_ed25519");
    let is_unencrypted = matches!(read_key_file(&private), Ok(KeyFile::Open(_)));
    default_public_key().filter(|_| is_unencrypted)
}
