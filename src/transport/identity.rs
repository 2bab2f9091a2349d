//! Loads the private key files and certificates used to log in. They are read once for all hosts.

use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use russh::keys::{self, Certificate, PrivateKey, PublicKey};

use super::certificate;
use crate::plain_file::{self, LIMIT};
use crate::secret::Secret;

/// All credentials that are available for logging in.
#[derive(Debug, Clone, Default)]
pub struct Keyring {
    /// The usable private keys, in the order in which they are offered.
    pub identities: Vec<Identity>,
    /// The public keys of encrypted key files. Matching agent keys are offered first.
    pub locked: Vec<PublicKey>,
    /// The unusable key files, each with the reason, for error messages.
    pub skipped: Vec<String>,
    /// The socket of an SSH agent (`SSH_AUTH_SOCK`), which is tried after the key files.
    pub agent: Option<PathBuf>,
}

/// A decrypted private key that is ready to sign.
#[derive(Debug, Clone)]
pub struct Identity {
    pub(super) path: PathBuf,
    pub(super) key: Arc<PrivateKey>,
    /// The certificate next to the key file, if there is one, or the reason why it cannot be
    /// offered.
    pub(super) certificate: Option<Result<Arc<Certificate>, String>>,
}

/// A private key that is encrypted with a passphrase.
#[derive(Debug, Clone)]
pub struct Locked {
    pub path: PathBuf,
    /// The public key, if known. Formats older than OpenSSH's own encrypt it too.
    pub public: Option<PublicKey>,
    text: Secret,
}

/// The result of reading a private key file.
#[derive(Debug, Clone)]
pub enum KeyFile {
    Absent,
    Open(Identity),
    Locked(Locked),
}

/// The reason why a key file cannot be used. The ssh client rejects such files too.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    #[error("private key {} is accessible to other users (mode {mode:04o})", path.display())]
    Permissions { path: PathBuf, mode: u32 },
    #[error("cannot use the key {}: {why}", path.display())]
    Unusable { path: PathBuf, why: String, fix: String },
    #[error("incorrect passphrase for {}", path.display())]
    WrongPassphrase { path: PathBuf },
}

impl KeyError {
    /// Returns a hint on how to fix the error.
    pub fn fix(&self) -> String {
        match self {
            Self::Permissions { path, .. } => format!("chmod 600 {}", path.display()),
            Self::Unusable { fix, .. } => fix.clone(),
            Self::WrongPassphrase { path } => format!("try again, or run `ssh-add {}`", path.display()),
        }
    }
}

/// Reads a private key file and its certificate, if there is one.
pub fn read(path: &Path) -> Result<KeyFile, KeyError> {
    let unusable =
        |why: String, fix: &str| KeyError::Unusable { path: path.to_owned(), why, fix: fix.into() };
    let cannot_read = |error: io::Error| unusable(error.to_string(), "specify a key file that you can read");
    let mode = match std::fs::metadata(path) {
        Ok(metadata) => metadata.permissions().mode() & 0o7777,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(KeyFile::Absent),
        Err(error) => return Err(cannot_read(error)),
    };
    if mode & 0o077 != 0 {
        return Err(KeyError::Permissions { path: path.to_owned(), mode });
    }
    let text = Secret::new(plain_file::text(path, LIMIT).map_err(cannot_read)?);
    let text = Secret::new(plain_file::normalized(text.expose()));
    if text.expose().trim_start().starts_with("PuTTY-User-Key-File") {
        let fix = "convert it to OpenSSH format with `puttygen FILE -O private-openssh -o NEW`";
        return Err(unusable("it is in PuTTY format".into(), fix));
    }
    match keys::decode_secret_key(text.expose(), None) {
        Ok(key) => Identity::new(path, key).map(KeyFile::Open),
        Err(keys::Error::KeyIsEncrypted) => {
            let public = PrivateKey::from_openssh(text.expose()).ok().map(|key| key.public_key().clone());
            let public = public.or_else(|| keys::load_public_key(beside(path, ".pub")).ok());
            Ok(KeyFile::Locked(Locked { path: path.to_owned(), public, text }))
        }
        Err(error) => Err(unusable(
            format!("it is not a private key in a supported format ({error})"),
            "specify the private key, not the .pub file, or create a key with `ssh-keygen -t ed25519`",
        )),
    }
}

/// Returns the path of a file that `ssh-keygen` writes next to a private key.
fn beside(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

impl Locked {
    pub fn unlock(&self, passphrase: &Secret) -> Result<Identity, KeyError> {
        let wrong = || KeyError::WrongPassphrase { path: self.path.clone() };
        let key = keys::decode_secret_key(self.text.expose(), Some(passphrase.expose()));
        let key = key.ok().filter(|key| !key.is_encrypted()).ok_or_else(wrong)?;
        Identity::new(&self.path, key)
    }
}

impl Identity {
    fn new(path: &Path, key: PrivateKey) -> Result<Self, KeyError> {
        if key.algorithm().as_str().starts_with("sk-") {
            return Err(KeyError::Unusable {
                path: path.to_owned(),
                why: "it is stored on a hardware security key, which requires an SSH agent".into(),
                fix: format!("start an agent (`eval $(ssh-agent)`), then run `ssh-add {}`", path.display()),
            });
        }
        let certificate = Certificate::read_file(&beside(path, "-cert.pub")).ok();
        let certificate = certificate.map(|certificate| {
            certificate::belongs_to(&certificate, key.public_key().key_data(), now())?;
            Ok(Arc::new(certificate))
        });
        Ok(Self { path: path.to_owned(), key: Arc::new(key), certificate })
    }
}

/// Returns the current Unix time in seconds.
pub(super) fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |passed| passed.as_secs())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A parent that is not a directory indicates a mistake in the path.
    #[test]
    fn a_key_that_is_not_there_is_none_and_one_that_cannot_be_looked_at_an_error() {
        assert!(matches!(read(Path::new("/nowhere/id_ed25519")), Ok(KeyFile::Absent)));
        assert!(matches!(read(Path::new("/dev/null/id_ed25519")), Err(KeyError::Unusable { .. })));
    }
}
