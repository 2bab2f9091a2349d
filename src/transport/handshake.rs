//! The SSH key exchange: algorithm preferences, keepalives and host key verification.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use russh::client::{self, Config, Handle};
use russh::keys::{Algorithm, HashAlg, PublicKey, PublicKeyOrCertificate};
use russh::{AlgorithmKind, Preferred, cipher};

use super::error::{ChangedKey, TransportError, UnknownKey, unreachable};
use super::fingerprint;
use super::identity::now;
use super::known_hosts::{KnownHosts, Lookup, Pin, Verdict};
use super::notes::Notes;
use super::offered::Offered;
use super::pin::pin;
use super::pipe::Pipe;
use super::target::Target;

/// The interval between keepalive requests. After three unanswered requests, an unresponsive peer
/// is dropped at 20 s (like ssh's `ServerAliveInterval 5` and `ServerAliveCountMax 3`).
const KEEPALIVE: Duration = Duration::from_secs(5);
const KEEPALIVE_MAX: usize = 3;

/// The accepted host key algorithms, most preferred first. `ssh-rsa` is excluded because it signs
/// with SHA-1.
const HOST_KEYS: [Algorithm; 6] = [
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
    target: &Target,
    stream: Pipe,
    notes: Option<&Notes>,
) -> Result<Handle<HostKeyGuard>, TransportError> {
    let known = read_known_hosts(target)?;
    let pins: Vec<Pin> = known.pins().collect();
    let certificates = if known.has_authority() { HOST_KEYS.to_vec() } else { Vec::new() };
    let config = Config {
        preferred: Preferred {
            key: Cow::Owned(offered(&pins)),
            host_key_certificates: Cow::Owned(certificates),
            cipher: Cow::Borrowed(&CIPHERS),
            ..Preferred::DEFAULT
        },
        keepalive_interval: Some(KEEPALIVE),
        keepalive_max: KEEPALIVE_MAX,
        nodelay: true,
        ..Config::default()
    };
    let guard = HostKeyGuard { target: target.clone(), known, notes: notes.cloned() };
    match client::connect_stream(Arc::new(config), stream, guard.clone()).await {
        Ok(handle) => Ok(handle),
        Err(Refusal::HostKey(error)) => Err(*error),
        Err(Refusal::Ssh(russh::Error::NoCommonAlgo { kind: AlgorithmKind::Key, theirs, .. }))
            if !pins.is_empty() =>
        {
            let shown = format!("no key of that type, only {}", theirs.join(", "));
            Err(guard.changed(&pins[0], shown, "/etc/ssh/ssh_host_ed25519_key.pub".to_owned()))
        }
        Err(Refusal::Ssh(error)) => Err(unreachable(target, &explain(&error))),
    }
}

/// Returns the host key algorithms to offer: those of the pinned keys, or all if no key is pinned.
/// Offering other algorithms would let a man in the middle present a key of another type.
fn offered(pins: &[Pin]) -> Vec<Algorithm> {
    let rsa = |algorithm: &Algorithm| matches!(algorithm, Algorithm::Rsa { .. });
    let is_pinned = |offered: &&Algorithm| {
        let pinned = pins.iter().map(|pin| pin.key.algorithm());
        pinned.into_iter().any(|pin| pin == **offered || (rsa(offered) && rsa(&pin)))
    };
    let only: Vec<Algorithm> = HOST_KEYS.iter().filter(is_pinned).cloned().collect();
    if only.is_empty() { HOST_KEYS.to_vec() } else { only }
}

fn read_known_hosts(target: &Target) -> Result<KnownHosts, TransportError> {
    let host = Lookup::new(&target.address, target.port);
    KnownHosts::read(&target.known_hosts, host).map_err(|(file, error)| TransportError::Io {
        node: target.name.clone(),
        what: format!("read {}", file.display()),
        why: error.to_string(),
    })
}

/// The SSH handler that verifies the host key during the key exchange.
#[derive(Clone)]
pub(super) struct HostKeyGuard {
    target: Target,
    known: KnownHosts,
    notes: Option<Notes>,
}

/// The reason why a key exchange failed.
#[derive(Debug)]
pub(super) enum Refusal {
    HostKey(Box<TransportError>),
    Ssh(russh::Error),
}

impl From<russh::Error> for Refusal {
    fn from(error: russh::Error) -> Self {
        Self::Ssh(error)
    }
}

impl client::Handler for HostKeyGuard {
    type Error = Refusal;

    async fn check_server_key(&mut self, shown: &PublicKeyOrCertificate) -> Result<bool, Refusal> {
        let key = shown.public_key();
        let verdict = match shown.certificate() {
            Some(certificate) => self.known.judge_certificate(certificate, now()),
            None => self.known.judge(&key),
        };
        if matches!(&verdict, Verdict::Unknown { note } if note.is_empty()) && self.accept_new(&key)? {
            return Ok(true);
        }
        match self.refusal(verdict, &key) {
            None => Ok(true),
            Some(error) => Err(Refusal::HostKey(Box::new(error))),
        }
    }
}

impl HostKeyGuard {
    /// Pins a key that the known-hosts files do not mention, if the target sets `accept_new`.
    /// Returns whether the key was pinned.
    fn accept_new(&self, key: &PublicKey) -> Result<bool, Refusal> {
        let target = &self.target;
        let (Some(notes), Some(file), true) = (&self.notes, target.known_hosts.first(), target.accept_new)
        else {
            return Ok(false);
        };
        pin(target, file, &Offered::new(key.clone())).map_err(|error| {
            let (node, what) = (target.name.clone(), format!("write {}", file.display()));
            Refusal::HostKey(Box::new(TransportError::Io { node, what, why: error.to_string() }))
        })?;
        let shown = fingerprint::show(key);
        notes.push(format!("{}: pinned the previously unknown host key {shown}", target.name));
        Ok(true)
    }

    fn refusal(&self, verdict: Verdict, key: &PublicKey) -> Option<TransportError> {
        let target = &self.target;
        let (node, peer, shown) = (target.name.clone(), target.peer(), fingerprint::show(key));
        Some(match verdict {
            Verdict::Trusted => return None,
            Verdict::Changed { pin } => self.changed(&pin, shown, fingerprint::key_file(key)),
            Verdict::Revoked { place } => TransportError::HostKeyRevoked { node, peer, place, shown },
            Verdict::Unknown { note } => {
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

    fn changed(&self, pin: &Pin, shown: String, key_file: String) -> TransportError {
        TransportError::HostKeyChanged(Box::new(ChangedKey {
            node: self.target.name.clone(),
            peer: self.target.peer(),
            place: pin.place.clone(),
            pinned: fingerprint::show(&pin.key),
            shown,
            key_file,
        }))
    }
}

fn explain(error: &russh::Error) -> String {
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
    fn a_talk_that_ends_early_is_told_as_such() {
        let early = "the connection was closed during the key exchange";
        assert_eq!([&russh::Error::Disconnect, &russh::Error::HUP].map(explain), [early; 2]);
        assert_ne!(
            explain(&russh::Error::NoCommonAlgo {
                kind: russh::AlgorithmKind::Kex,
                ours: vec![],
                theirs: vec![]
            }),
            early
        );
    }
}
