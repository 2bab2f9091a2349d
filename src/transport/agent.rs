//! Connects to an SSH agent and lists its keys.

use std::path::Path;

use russh::client::Handle;
use russh::keys::agent::AgentIdentity;
use russh::keys::agent::client::AgentClient;
use russh::keys::{self, PublicKey};
use tokio::net::UnixStream;

use super::handshake::HostKeyGuard;

/// Returns the agent's public keys, or an empty list if the agent does not respond.
pub async fn list_keys(socket: &Path) -> Vec<PublicKey> {
    let Ok(mut agent) = AgentClient::connect_uds(socket).await else { return Vec::new() };
    let identities = agent.request_identities().await.unwrap_or_default();
    identities.into_iter().map(|identity| identity.public_key().into_owned()).collect()
}

/// Connects to the agent, binds it to the SSH session, and returns it with its identities.
pub(super) async fn connect_for_session(
    handle: &Handle<HostKeyGuard>,
    socket: &Path,
) -> Result<(AgentClient<UnixStream>, Vec<AgentIdentity>), keys::Error> {
    let mut agent = AgentClient::connect_uds(socket).await?;
    if let Some(binding) = handle.agent_session_binding() {
        // Destination-constrained keys work only if the agent is bound to the session. Agents older
        // than OpenSSH 8.9 reject the request, so errors are ignored.
        let _ = agent.bind_session(binding, false).await;
    }
    let identities = agent.request_identities().await?;
    Ok((agent, identities))
}
