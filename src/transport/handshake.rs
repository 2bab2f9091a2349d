//! The SSH key exchange: algorithm preferences, keepalives and host key verification.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use russh::client::{self, Config, Handle};
use russh::keys::{Algorithm, HashAlg, PublicKey, PublicKeyOrCertificate};
use russh::{AlgorithmKind, cipher};

use super::error::{ChangedKey, TransportError, UnknownKey, unreachable_error};
use super::fingerprint;
use super::identity::unix_time;
use super::known_hosts::{HostKeyVerdict, KnownHosts, PinnedKey};
use super::notes::ConnectionNotes;
use super::offered_key::OfferedKey;
use super::pin::pin_host_key;
use super::pipe::BoxedStream;
use super::target::SshTarget;

/// The interval between keepalive requests. After three unanswered requests, an unresponsive peer
/// is dropped at 20 s (like ssh's `ServerAliveInterval 5` and `ServerAliveCountMax 3`).
const KEEPALIVE: Duration = Duration::from_secs(5);
const KEEPALIVE_MAX: usize = 3;

/// The accepted host key algorithms, most preferred first. `ssh-rsa` is excluded because it signs
/// with SHA-1.
const HOST_KEY_ALGORITHMS: [Algorithm; 6] = [
    Algorithm::Ed25519,
    Algorithm::Ecdsa { curve: russh::keys::EcdsaCurve::NistP256 },
    Algorithm::Ecdsa { curve: russh::keys::EcdsaCurve::NistP384 },
    Algorithm::Ecdsa { curve: russh::keys::EcdsaCurve::NistP521 },
    Algorithm::Rsa { hash: Some(HashAlg::Sha512) },
    Algorithm::Rsa { hash: Some(HashAlg::Sha256) },
];

/// The accepted ciphers, fastest first. Measured upload rates are 759 MB/s for AES-GCM, against 532
/// and 298 MB/s for the alternatives.
const CIPHERS: [cipher::Name; 5] = [
    cipher::AES_256_GCM,
    cipher::CHACHA20_POLY1305,
    cipher::AES_256_CTR,
    cipher::AES_192_CTR,
    cipher::AES_128_CTR,
];

/// Performs the key exchange over `stream` and verifies the host key.
///
/// If `notes` is `None`, no key is pinned, even if the target sets `accept_new`.
pub(super) async fn connect(
    target: &SshTarget,
    stream: BoxedStream,
    notes: Option<&ConnectionNotes>,
) -> Result<Handle<HostKeyGuard>, TransportError> {
    let known = read_known_hosts(target)?;
    let pins: Vec<PinnedKey> = known.pins().collect();
    let certificates = if known.has_authority() { HOST_KEY_ALGORITHMS.to_vec() } else { Vec::new() };
    let mut config = Config::default();
    config.preferred.key = Cow::Owned(host_key_algorithms(&pins));
    config.preferred.host_key_certificates = Cow::Owned(certificates);
    config.preferred.cipher = Cow::Borrowed(&CIPHERS);
    config.keepalive_interval = Some(KEEPALIVE);
    config.keepalive_max = KEEPALIVE_MAX;
    config.nodelay = true;
    let guard = HostKeyGuard { target: target.clone(), known, notes: notes.cloned() };
    match client::connect_stream(Arc::new(config), stream, guard.clone()).await {
        Ok(handle) => Ok(handle),
        Err(HandshakeError::HostKey(error)) => Err(*error),
        Err(HandshakeError::Ssh(russh::Error::NoCommonAlgo { kind: AlgorithmKind::Key, theirs, .. }))
            if !pins.is_empty() =>
        {
            let presented = format!("no key of the pinned type (it offers only {})", theirs.join(", "));
            Err(guard.changed_key_error(&pins[0], presented, "/etc/ssh/ssh_host_ed25519_key.pub".to_owned()))
        }
        Err(HandshakeError::Ssh(error)) => Err(unreachable_error(target, &describe_error(&error))),
    }
}

/// Returns the host key algorithms to offer: those of the pinned keys, or all if no key is pinned.
/// Offering other algorithms would let a man in the middle present a key of another type.
fn host_key_algorithms(pins: &[PinnedKey]) -> Vec<Algorithm> {
    let is_rsa = |algorithm: &Algorithm| matches!(algorithm, Algorithm::Rsa { .. });
    let is_pinned = |offered: &&Algorithm| {
        let pinned = pins.iter().map(|pin| pin.key.algorithm());
        pinned.into_iter().any(|pin| pin == **offered || (is_rsa(offered) && is_rsa(&pin)))
    };
    let algorithms: Vec<Algorithm> = HOST_KEY_ALGORITHMS.iter().filter(is_pinned).cloned().collect();
    if algorithms.is_empty() { HOST_KEY_ALGORITHMS.to_vec() } else { algorithms }
}

fn read_known_hosts(target: &SshTarget) -> Result<KnownHosts, TransportError> {
    let host = target.known_host_name();
    KnownHosts::read(&target.known_hosts, host).map_err(|(file, error)| TransportError::Io {
        node: target.name.clone(),
        what: format!("read {}", file.display()),
        why: error.to_string(),
    })
}

/// The SSH handler that verifies the host key during the key exchange.
#[derive(Clone)]
pub(super) struct HostKeyGuard {
    target: SshTarget,
    known: KnownHosts,
    notes: Option<ConnectionNotes>,
}

/// The reason why a key exchange failed.
#[derive(Debug)]
pub(super) enum HandshakeError {
    HostKey(Box<TransportError>),
    Ssh(russh::Error),
}

impl From<russh::Error> for HandshakeError {
    fn from(error: russh::Error) -> Self {
        Self::Ssh(error)
    }
}

impl client::Handler for HostKeyGuard {
    type Error = HandshakeError;

    #[expect(clippy::unused_async_trait_impl, reason = "russh declares the method as asynchronous")]
    async fn check_server_key(&mut self, presented: &PublicKeyOrCertificate) -> Result<bool, HandshakeError> {
        let key = presented.public_key();
        let verdict = match presented.certificate() {
            Some(certificate) => self.known.check_certificate(certificate, unix_time()),
            None => self.known.check_key(&key),
        };
        if matches!(&verdict, HostKeyVerdict::Unknown { note } if note.is_empty())
            && self.pin_if_accepting_new(&key)?
        {
            return Ok(true);
        }
        match self.verdict_error(verdict, &key) {
            None => Ok(true),
            Some(error) => Err(HandshakeError::HostKey(Box::new(error))),
        }
    }
}

impl HostKeyGuard {
    /// Pins a key that the known-hosts files do not mention, if the target sets `accept_new`.
    /// Returns whether the key was pinned.
    fn pin_if_accepting_new(&self, key: &PublicKey) -> Result<bool, HandshakeError> {
        let target = &self.target;
        let (Some(notes), Some(file), true) = (&self.notes, target.known_hosts.first(), target.accept_new)
        else {
            return Ok(false);
        };
        pin_host_key(target, file, &OfferedKey::new(key.clone())).map_err(|error| {
            let (node, what) = (target.name.clone(), format!("write {}", file.display()));
            HandshakeError::HostKey(Box::new(TransportError::Io { node, what, why: error.to_string() }))
        })?;
        let description = fingerprint::describe_key(key);
        notes.push(format!("{}: pinned the previously unknown host key {description}", target.name));
        Ok(true)
    }

    fn verdict_error(&self, verdict: HostKeyVerdict, key: &PublicKey) -> Option<TransportError> {
        let target = &self.target;
        let (node, peer, shown) = (target.name.clone(), target.peer(), fingerprint::describe_key(key));
        Some(match verdict {
            HostKeyVerdict::Trusted => return None,
            HostKeyVerdict::Changed { pin } => {
                self.changed_key_error(&pin, shown, fingerprint::key_file(key))
            }
            HostKeyVerdict::Revoked { location } => {
                TransportError::HostKeyRevoked { node, peer, location, shown }
            }
            HostKeyVerdict::Unknown { note } => {
                let file = target.known_hosts.first().cloned().unwrap_or_default();
                let key_file = fingerprint::key_file(key);
                TransportError::HostKeyUnknown(Box::new(UnknownKey {
                    node,
                    peer,
                    shown,
                    file,
                    key_file,
                    note,
                }))
            }
        })
    }

    fn changed_key_error(&self, pin: &PinnedKey, shown: String, key_file: String) -> TransportError {
        TransportError::HostKeyChanged(Box::new(ChangedKey {
            node: self.target.name.clone(),
            peer: self.target.peer(),
            location: pin.location.clone(),
            pinned: fingerprint::describe_key(&pin.key),
            shown,
            key_file,
        }))
    }
}

fn describe_error(error: &russh::Error) -> String {
    match error {
        russh::Error::Disconnect | russh::Error::HUP => {
            "the connection was closed during the key exchange".into()
        }
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disconnect_during_key_exchange_is_described() {
        let early = "the connection was closed during the key exchange";
        assert_eq!([&russh::Error::Disconnect, &russh::Error::HUP].map(describe_error), [early; 2]);
        assert_ne!(
            describe_error(&russh::Error::NoCommonAlgo {
                kind: russh::AlgorithmKind::Kex,
                ours: vec![],
                theirs: vec![]
            }),
            early
        );
    }
}
