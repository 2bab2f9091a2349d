//! Loads the private key files and certificates used to log in. They are read once for all hosts.

use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use russh::keys::{self, Certificate, PrivateKey, PublicKey};

use super::certificate;
use super::sudo_password::SudoPassword;
use crate::base::plain_file::{self, MAX_FILE_BYTES};
use crate::secrets::secret::Secret;

/// All credentials that are available for logging in.
#[derive(Debug, Clone, Default)]
pub struct Keyring {
    /// The usable private keys, in the order in which they are offered.
    pub identities: Vec<SshIdentity>,
    /// The public keys of encrypted key files. Matching agent keys are offered first.
    pub locked: Vec<PublicKey>,
    /// The unusable key files, each with the reason, for error messages.
    pub skipped: Vec<String>,
    /// The socket of an SSH agent (`SSH_AUTH_SOCK`), which is tried after the key files.
    pub agent: Option<PathBuf>,
    /// The password for hosts on which sudo requires one.
    pub sudo_password: Option<SudoPassword>,
}

/// A decrypted private key that is ready to sign.
#[derive(Debug, Clone)]
pub struct SshIdentity {
    pub(super) path: PathBuf,
    pub(super) key: Arc<PrivateKey>,
    /// The certificate stored next to the key file, or the reason why it cannot be offered. The
    /// value is `None` if there is no certificate file.
    pub(super) certificate: Option<Result<Arc<Certificate>, String>>,
}

/// A private key that is encrypted with a passphrase.
#[derive(Debug, Clone)]
pub struct LockedKey {
    pub path: PathBuf,
    /// The public key, if known. Key formats older than OpenSSH's own encrypt the public key too.
    pub public: Option<PublicKey>,
    text: Secret,
}

/// The result of reading a private key file.
#[derive(Debug, Clone)]
pub enum KeyFile {
    Absent,
    Open(SshIdentity),
    Locked(LockedKey),
    /// The key is on a hardware token, so only an agent can use it.
    Hardware(PublicKey),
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
    pub fn hint(&self) -> String {
        match self {
            Self::Permissions { path, .. } => format!("chmod 600 {}", path.display()),
            Self::Unusable { fix, .. } => fix.clone(),
            Self::WrongPassphrase { path } => format!("try again, or run `ssh-add {}`", path.display()),
        }
    }
}

/// Reads a private key file and its certificate, if there is one.
pub fn read_key_file(path: &Path) -> Result<KeyFile, KeyError> {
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
    let text = Secret::new(plain_file::read_text(path, MAX_FILE_BYTES).map_err(cannot_read)?);
    let text = Secret::new(plain_file::normalized(text.expose()));
    if text.expose().trim_start().starts_with("PuTTY-User-Key-File") {
        let fix = "convert the key to OpenSSH format with `puttygen FILE -O private-openssh -o NEW`";
        return Err(unusable("the key is in PuTTY format".into(), fix));
    }
    let public = PrivateKey::from_openssh(text.expose()).ok().map(|key| key.public_key().clone());
    if let Some(public) = public.clone().filter(|key| key.algorithm().as_str().starts_with("sk-")) {
        return Ok(KeyFile::Hardware(public));
    }
    match keys::decode_secret_key(text.expose(), None) {
        Ok(key) => Ok(KeyFile::Open(SshIdentity::new(path, key))),
        Err(keys::Error::KeyIsEncrypted) => {
            let public = public.or_else(|| keys::load_public_key(companion_path(path, ".pub")).ok());
            Ok(KeyFile::Locked(LockedKey { path: path.to_owned(), public, text }))
        }
        Err(error) => Err(unusable(
            format!("the file is not a private key in a supported format ({error})"),
            "specify the private key, not the .pub file, or create a key with `ssh-keygen -t ed25519`",
        )),
    }
}

/// Returns the path of a file that `ssh-keygen` writes next to a private key.
fn companion_path(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

impl LockedKey {
    pub fn unlock(&self, passphrase: &Secret) -> Result<SshIdentity, KeyError> {
        let wrong = || KeyError::WrongPassphrase { path: self.path.clone() };
        let key = keys::decode_secret_key(self.text.expose(), Some(passphrase.expose()));
        let key = key.ok().filter(|key| !key.is_encrypted()).ok_or_else(wrong)?;
        Ok(SshIdentity::new(&self.path, key))
    }
}

impl SshIdentity {
    fn new(path: &Path, key: PrivateKey) -> Self {
        let mut identity = Self { path: path.to_owned(), key: Arc::new(key), certificate: None };
        if let Ok(certificate) = Certificate::read_file(&companion_path(path, "-cert.pub")) {
            identity.set_certificate(certificate);
        }
        identity
    }

    fn set_certificate(&mut self, certificate: Certificate) {
        let key = self.key.public_key().key_data();
        let verdict = certificate::verify_user_certificate(&certificate, key, unix_time());
        self.certificate = Some(verdict.map(|()| Arc::new(certificate)));
    }
}

impl Keyring {
    /// Offers each of these certificates with the key file that it certifies.
    pub fn add_certificates(&mut self, files: &[PathBuf]) {
        for certificate in files.iter().rev().filter_map(|file| Certificate::read_file(file).ok()) {
            let is_certified =
                |one: &&mut SshIdentity| one.key.public_key().key_data() == certificate.public_key();
            if let Some(identity) = self.identities.iter_mut().find(is_certified) {
                identity.set_certificate(certificate);
            }
        }
    }
}

/// Returns the current Unix time in seconds.
pub(super) fn unix_time() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |elapsed| elapsed.as_secs())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A key path whose parent is not a directory is an error rather than a missing key, because
    /// the path must be mistyped.
    #[test]
    fn missing_key_is_absent_and_inaccessible_key_is_an_error() {
        assert!(matches!(read_key_file(Path::new("/nowhere/id_ed25519")), Ok(KeyFile::Absent)));
        assert!(matches!(read_key_file(Path::new("/dev/null/id_ed25519")), Err(KeyError::Unusable { .. })));
    }
}
