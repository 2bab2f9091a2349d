//! Fetches a host's keys and checks them against the known-hosts files, without logging in or
//! pinning a key.

use std::borrow::Cow;
use std::sync::Arc;

use russh::client::{self, Config};
use russh::keys::{Algorithm, EcdsaCurve, HashAlg, PublicKey, PublicKeyOrCertificate};
use tokio::time::timeout;

use super::dial::Dialer;
use super::error::{TransportError, unreachable_error};
use super::handshake;
use super::offered_key::OfferedKey;
use super::target::SshTarget;

/// Returns the host key algorithms grouped by key type, most preferred first. A host presents one
/// key per key exchange.
fn algorithm_families() -> [Vec<Algorithm>; 3] {
    let curve = |curve| Algorithm::Ecdsa { curve };
    let rsa = |hash| Algorithm::Rsa { hash: Some(hash) };
    [
        vec![Algorithm::Ed25519],
        vec![curve(EcdsaCurve::NistP256), curve(EcdsaCurve::NistP384), curve(EcdsaCurve::NistP521)],
        vec![rsa(HashAlg::Sha512), rsa(HashAlg::Sha256)],
    ]
}

/// Returns the host keys of `target`, most preferred first, stopping at the first key for which
/// `is_enough` returns true.
///
/// Each key type takes one key exchange, which is aborted as soon as the host presents its key. The
/// scan stops early because OpenSSH penalizes clients for aborted exchanges (`PerSourcePenalties`).
pub async fn scan_host_keys(
    target: &SshTarget,
    dialer: &Dialer,
    is_enough: impl Fn(&OfferedKey) -> bool,
) -> Result<Vec<OfferedKey>, TransportError> {
    let mut keys: Vec<OfferedKey> = Vec::new();
    let mut last_error = None;
    for family in algorithm_families() {
        match fetch_host_key(target, dialer, family).await {
            Ok(key) => keys.push(OfferedKey::new(key)),
            Err(error) => last_error = Some(error),
        }
        if keys.last().is_some_and(&is_enough) {
            break;
        }
    }
    match last_error {
        Some(error) if keys.is_empty() => Err(error),
        _ => Ok(keys),
    }
}

/// Checks that the known-hosts files trust the key of `target`, without logging in.
pub async fn verify_host_key(target: &SshTarget, dialer: &Dialer) -> Result<(), TransportError> {
    let exchange = async {
        let pipe = dialer.open_stream(target).await?;
        handshake::connect(target, pipe, None).await.map(drop)
    };
    with_connect_timeout(target, exchange).await
}

async fn fetch_host_key(
    target: &SshTarget,
    dialer: &Dialer,
    family: Vec<Algorithm>,
) -> Result<PublicKey, TransportError> {
    let mut config = Config::default();
    config.preferred.key = Cow::Owned(family);
    config.nodelay = true;
    let exchange = async {
        let pipe = dialer.open_stream(target).await?;
        match client::connect_stream(Arc::new(config), pipe, HostKeyCapture).await {
            Err(KeyCaptureOutcome::Key(key)) => Ok(*key),
            Err(KeyCaptureOutcome::Error(error)) => Err(unreachable_error(target, &error.to_string())),
            Ok(_) => Err(unreachable_error(target, "the host presented no host key")),
        }
    };
    with_connect_timeout(target, exchange).await
}

async fn with_connect_timeout<T>(
    target: &SshTarget,
    exchange: impl Future<Output = Result<T, TransportError>>,
) -> Result<T, TransportError> {
    let limit = target.connect_timeout;
    let timeout_error =
        || unreachable_error(target, &format!("SSH key exchange timed out after {} s", limit.as_secs_f32()));
    timeout(limit, exchange).await.map_err(|_| timeout_error())?
}

/// An SSH handler that captures the host key and aborts the key exchange.
struct HostKeyCapture;

#[derive(Debug)]
enum KeyCaptureOutcome {
    Key(Box<PublicKey>),
    Error(russh::Error),
}

impl From<russh::Error> for KeyCaptureOutcome {
    fn from(error: russh::Error) -> Self {
        Self::Error(error)
    }
}

impl client::Handler for HostKeyCapture {
    type Error = KeyCaptureOutcome;

    #[expect(clippy::unused_async_trait_impl, reason = "russh declares the method as asynchronous")]
    async fn check_server_key(
        &mut self,
        presented: &PublicKeyOrCertificate,
    ) -> Result<bool, KeyCaptureOutcome> {
        Err(KeyCaptureOutcome::Key(Box::new(presented.public_key())))
    }
}
