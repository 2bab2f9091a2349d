//! Fetches a host's keys and checks them against the known-hosts files, without logging in or
//! pinning a key.

use std::borrow::Cow;
use std::sync::Arc;

use russh::Preferred;
use russh::client::{self, Config};
use russh::keys::{Algorithm, EcdsaCurve, HashAlg, PublicKey, PublicKeyOrCertificate};
use tokio::time::timeout;

use super::dial::Dialer;
use super::error::{TransportError, unreachable};
use super::handshake;
use super::offered::Offered;
use super::target::Target;

/// Returns the host key algorithms grouped by key type, most preferred first. A host presents one
/// key per key exchange.
fn families() -> [Vec<Algorithm>; 3] {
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
pub async fn offered(
    target: &Target,
    dialer: &Dialer,
    enough: impl Fn(&Offered) -> bool,
) -> Result<Vec<Offered>, TransportError> {
    let mut keys: Vec<Offered> = Vec::new();
    let mut last = None;
    for family in families() {
        match look(target, dialer, family).await {
            Ok(key) => keys.push(Offered::new(key)),
            Err(error) => last = Some(error),
        }
        if keys.last().is_some_and(&enough) {
            break;
        }
    }
    match last {
        Some(error) if keys.is_empty() => Err(error),
        _ => Ok(keys),
    }
}

/// Checks that the known-hosts files trust the key of `target`, without logging in.
pub async fn recognise(target: &Target, dialer: &Dialer) -> Result<(), TransportError> {
    let exchange = async {
        let pipe = dialer.pipe(target).await?;
        handshake::connect(target, pipe, None).await.map(drop)
    };
    within(target, exchange).await
}

async fn look(target: &Target, dialer: &Dialer, family: Vec<Algorithm>) -> Result<PublicKey, TransportError> {
    let config = Config {
        preferred: Preferred { key: Cow::Owned(family), ..Preferred::DEFAULT },
        nodelay: true,
        ..Config::default()
    };
    let exchange = async {
        let pipe = dialer.pipe(target).await?;
        match client::connect_stream(Arc::new(config), pipe, Witness).await {
            Err(Seen::Key(key)) => Ok(*key),
            Err(Seen::Error(error)) => Err(unreachable(target, &error.to_string())),
            Ok(_) => Err(unreachable(target, "the host presented no host key")),
        }
    };
    within(target, exchange).await
}

async fn within<T>(
    target: &Target,
    exchange: impl Future<Output = Result<T, TransportError>>,
) -> Result<T, TransportError> {
    let limit = target.connect_timeout;
    let why = || unreachable(target, &format!("SSH key exchange timed out after {} s", limit.as_secs_f32()));
    timeout(limit, exchange).await.map_err(|_| why())?
}

/// An SSH handler that captures the host key and aborts the key exchange.
struct Witness;

#[derive(Debug)]
enum Seen {
    Key(Box<PublicKey>),
    Error(russh::Error),
}

impl From<russh::Error> for Seen {
    fn from(error: russh::Error) -> Self {
        Self::Error(error)
    }
}

impl client::Handler for Witness {
    type Error = Seen;

    async fn check_server_key(&mut self, shown: &PublicKeyOrCertificate) -> Result<bool, Seen> {
        Err(Seen::Key(Box::new(shown.public_key())))
    }
}
