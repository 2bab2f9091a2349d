//! SSH user authentication: tries the key files and their certificates in order, then the agent's
//! keys.

use russh::client::{AuthResult, Handle};
use russh::keys::agent::AgentIdentity;
use russh::keys::signature::Signer as _;
use russh::keys::ssh_key::encoding::Encode;
use russh::keys::ssh_key::private::KeypairData;
use russh::keys::{self, HashAlg, PrivateKey, PublicKey};
use russh::{AgentAuthError, Signer};

use super::agent;
use super::error::{TransportError, unreachable_error};
use super::fingerprint::fingerprint;
use super::handshake::HostKeyGuard;
use super::identity::SshIdentity;
use super::target::SshTarget;

/// Logs in with the first key that the host accepts.
pub(super) async fn login(
    handle: &mut Handle<HostKeyGuard>,
    target: &SshTarget,
) -> Result<(), TransportError> {
    let mut login = LoginAttempt { handle, target, tried: target.keyring.skipped.clone() };
    for identity in &target.keyring.identities {
        if login.try_key_file(identity).await? {
            return Ok(());
        }
    }
    if login.try_agent().await? {
        return Ok(());
    }
    Err(auth_failed_error(target, login.tried))
}

struct LoginAttempt<'a> {
    handle: &'a mut Handle<HostKeyGuard>,
    target: &'a SshTarget,
    /// Descriptions of the keys that were skipped or rejected, for the error message.
    tried: Vec<String>,
}

impl LoginAttempt<'_> {
    /// Tries a key file and returns whether the host accepted it. As in ssh, the certificate is
    /// offered before the plain key.
    async fn try_key_file(&mut self, identity: &SshIdentity) -> Result<bool, TransportError> {
        let path = identity.path.display();
        let mut signer = FileSigner(&identity.key);
        match &identity.certificate {
            Some(Ok(certificate)) => {
                let names = certificate.valid_principals().join(", ");
                let description = format!("{path}-cert.pub (a certificate for {names})");
                if self.try_identity(certificate.as_ref().clone().into(), &mut signer, description).await? {
                    return Ok(true);
                }
            }
            Some(Err(why)) => self.tried.push(format!("{path}-cert.pub (not offered: it {why})")),
            None => {}
        }
        let key = identity.key.public_key().clone();
        let description = format!("{path} ({})", fingerprint(key.key_data()));
        self.try_identity(key.into(), &mut signer, description).await
    }

    /// Tries the agent's keys and returns whether the host accepted one. Keys that match an
    /// encrypted key file go first, because the user configured those files.
    async fn try_agent(&mut self) -> Result<bool, TransportError> {
        let keyring = &self.target.keyring;
        let Some(socket) = &keyring.agent else { return Ok(false) };
        let (mut agent, mut identities) = match agent::connect_for_session(self.handle, socket).await {
            Ok(found) => found,
            Err(error) => {
                self.tried.push(format!("agent {} ({error})", socket.display()));
                return Ok(false);
            }
        };
        if identities.is_empty() {
            self.tried.push("agent (has no keys; add one with `ssh-add`)".into());
        }
        let has_key =
            |identity: &AgentIdentity, key: &PublicKey| identity.public_key().key_data() == key.key_data();
        let from_file = |identity: &AgentIdentity| {
            keyring.identities.iter().any(|file| has_key(identity, file.key.public_key()))
        };
        identities.retain(|identity| !from_file(identity));
        identities.sort_by_key(|identity| !keyring.locked.iter().any(|key| has_key(identity, key)));
        for identity in identities {
            let kind =
                if matches!(identity, AgentIdentity::Certificate { .. }) { "certificate for " } else { "" };
            let description = format!("agent {kind}{}", fingerprint(identity.public_key().key_data()));
            if self.try_identity(identity, &mut agent, description).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Offers one identity and returns whether the host accepted it. Fails if the host closed the
    /// connection.
    async fn try_identity<S>(
        &mut self,
        identity: AgentIdentity,
        signer: &mut S,
        description: String,
    ) -> Result<bool, TransportError>
    where
        S: Signer<Error = AgentAuthError>,
    {
        let (user, hash) = (self.target.user.as_str(), self.rsa_hash(&identity).await);
        let response = match identity {
            AgentIdentity::PublicKey { key, .. } => {
                self.handle.authenticate_publickey_with(user, key, hash, signer).await
            }
            AgentIdentity::Certificate { certificate, .. } => {
                self.handle.authenticate_certificate_with(user, certificate, hash, signer).await
            }
        };
        match response {
            Ok(AuthResult::Success) => return Ok(true),
            Ok(AuthResult::Failure { .. }) if self.handle.is_closed() => return Err(self.disconnect_error()),
            Ok(AuthResult::Failure { .. }) => self.tried.push(description),
            Err(AgentAuthError::Key(error)) => self.tried.push(format!("{description} ({error})")),
            Err(AgentAuthError::Send(_)) => return Err(self.disconnect_error()),
        }
        Ok(false)
    }

    /// Returns the SHA-2 variant with which an RSA key signs, or `None` for other keys. The host is
    /// queried only for RSA keys because the query can take 1 s.
    async fn rsa_hash(&self, identity: &AgentIdentity) -> Option<HashAlg> {
        if !identity.public_key().algorithm().is_rsa() {
            return None;
        }
        let best = self.handle.best_supported_rsa_hash().await.ok().flatten().flatten();
        Some(best.unwrap_or(HashAlg::Sha256))
    }

    /// Returns the error for a connection that the host closed during login. If keys were already
    /// rejected, the cause is `MaxAuthTries` (6 by default).
    fn disconnect_error(&mut self) -> TransportError {
        let mut tried = std::mem::take(&mut self.tried);
        if tried.len() <= self.target.keyring.skipped.len() {
            return unreachable_error(self.target, "the connection was closed during login");
        }
        tried.push("then the host disconnected after too many attempts (MaxAuthTries)".into());
        auth_failed_error(self.target, tried)
    }
}

/// Signs with a key from a file, through the same interface as an agent.
struct FileSigner<'a>(&'a PrivateKey);

impl Signer for FileSigner<'_> {
    type Error = AgentAuthError;

    fn auth_sign(
        &mut self,
        _identity: &AgentIdentity,
        hash: Option<HashAlg>,
        mut data: Vec<u8>,
    ) -> impl Future<Output = Result<Vec<u8>, AgentAuthError>> + Send {
        let signed = match self.0.key_data() {
            KeypairData::Rsa(pair) => (pair, hash).try_sign(&data),
            pair => pair.try_sign(&data),
        };
        let signed = signed.map_err(keys::ssh_key::Error::from).map_err(keys::Error::from);
        let signed = signed.and_then(|signature| Ok(signature.encode_prefixed(&mut data)?)).map(|()| data);
        std::future::ready(signed.map_err(AgentAuthError::from))
    }
}

fn auth_failed_error(target: &SshTarget, mut tried: Vec<String>) -> TransportError {
    if tried.is_empty() {
        tried.push("none (no key file or SSH agent is available)".into());
    }
    TransportError::AuthFailed {
        node: target.name.clone(),
        peer: target.peer(),
        user: target.user.clone(),
        tried,
    }
}
