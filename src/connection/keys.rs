//! Selects the private keys for SSH logins, and prompts for a passphrase if one is needed.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::report::error::{Failure, Reason};
use crate::report::passphrase::prompt_for_passphrase;
use crate::secrets::secret::Secret;
use crate::transport::identity::{self, KeyError, KeyFile, LockedKey};
use crate::transport::{Keyring, PublicKey, agent_keys};

/// The timeout for listing the keys of the SSH agent, so that a hung agent does not block the run.
const AGENT_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of attempts to enter a passphrase, the same as in OpenSSH.
const PASSPHRASE_ATTEMPTS: u32 = 3;

/// The candidate private key files.
#[derive(Debug)]
pub(crate) struct SshKeyFiles {
    pub(crate) paths: Vec<PathBuf>,
    /// Whether the inventory names the key file. If it does, an unusable file is an error and is not skipped.
    pub(crate) is_explicit: bool,
}

/// A callback that prompts for the passphrase of a key file. Its boolean argument is true on a retry. The
/// callback returns `None` if there is no terminal.
type PassphrasePrompt<'a> = &'a mut dyn FnMut(&Path, bool) -> io::Result<Option<Secret>>;

/// Loads the keys once, for use with all hosts.
pub(crate) async fn load_keyring(files: &SshKeyFiles, agent: Option<PathBuf>) -> Result<Keyring, Failure> {
    let (mut keyring, locked) = read_key_files(files, agent.is_some())?;
    let agent_held = match &agent {
        Some(socket) if !locked.is_empty() || keyring.identities.is_empty() => {
            tokio::time::timeout(AGENT_TIMEOUT, agent_keys(socket)).await.unwrap_or_default()
        }
        _ => Vec::new(),
    };
    keyring.agent = agent;
    let keyring =
        resolve_encrypted_keys(keyring, &locked, &agent_held, files.is_explicit, &mut prompt_for_passphrase)?;
    if keyring.identities.is_empty() && agent_held.is_empty() {
        return Err(no_key_error(files, &keyring));
    }
    Ok(keyring)
}

/// Returns the error for a control machine without a usable SSH key. A separate error keeps the problem from
/// being reported as a failure of the hosts.
fn no_key_error(files: &SshKeyFiles, keyring: &Keyring) -> Failure {
    let paths: Vec<String> = files.paths.iter().map(|path| path.display().to_string()).collect();
    let agent = match &keyring.agent {
        Some(socket) => format!("the SSH agent at {} has no keys", socket.display()),
        None => "no SSH agent is in use".to_owned(),
    };
    let failure = Failure::new(Reason::Usage, "no usable SSH private key was found on this machine")
        .hint(format!("looked for {}; {agent}", paths.join(", ")));
    let failure = keyring.skipped.iter().fold(failure, |failure, why| failure.hint(format!("skipped {why}")));
    failure.hint(
        "create a key with `ssh-keygen -t ed25519`, load one with `ssh-add FILE`, or set `key` in [ssh]",
    )
}

/// Handles each encrypted key file: uses it through the agent, prompts for its passphrase, or skips
/// it.
fn resolve_encrypted_keys(
    mut keyring: Keyring,
    locked: &[LockedKey],
    agent_held: &[PublicKey],
    is_explicit: bool,
    prompt: PassphrasePrompt<'_>,
) -> Result<Keyring, Failure> {
    for file in locked {
        match &file.public {
            Some(public) if agent_held.iter().any(|key| key.key_data() == public.key_data()) => {
                keyring.locked.push(public.clone());
            }
            _ if is_explicit || (agent_held.is_empty() && keyring.identities.is_empty()) => {
                decrypt_key(&mut keyring, file, is_explicit, prompt)?;
            }
            // Do not prompt for a passphrase if another key may work.
            _ => keyring.skipped.push(passphrase_note(&file.path)),
        }
    }
    Ok(keyring)
}

/// Reads the key files, and returns the usable keys and the files that need a passphrase.
fn read_key_files(files: &SshKeyFiles, has_agent: bool) -> Result<(Keyring, Vec<LockedKey>), Failure> {
    let (mut keyring, mut locked) = (Keyring::default(), Vec::new());
    for path in &files.paths {
        match identity::read_key_file(path) {
            Ok(KeyFile::Open(identity)) => keyring.identities.push(identity),
            Ok(KeyFile::Locked(file)) => locked.push(file),
            Ok(KeyFile::Hardware(public)) => {
                keyring.locked.push(public);
                keyring
                    .skipped
                    .push(format!("{0} (a hardware key works only after `ssh-add {0}`)", path.display()));
            }
            // Without an SSH agent, a missing key file is an error because no other key can be used.
            Ok(KeyFile::Absent) if files.is_explicit && !has_agent => {
                let message = format!("SSH key file {} does not exist", path.display());
                return Err(Failure::new(Reason::Usage, message).hint(
                    "set `key` in [ssh] to an authorized private key, or omit it to use ~/.ssh/id_ed25519",
                ));
            }
            Ok(KeyFile::Absent) if files.is_explicit => {
                keyring.skipped.push(format!("{} (no such file)", path.display()));
            }
            Ok(KeyFile::Absent) => {}
            Err(error) if files.is_explicit => return Err(key_failure(&error)),
            Err(error) => keyring.skipped.push(format!("{} ({error}: {})", path.display(), error.hint())),
        }
    }
    Ok((keyring, locked))
}

fn decrypt_key(
    keyring: &mut Keyring,
    file: &LockedKey,
    is_explicit: bool,
    prompt: PassphrasePrompt<'_>,
) -> Result<(), Failure> {
    let shown = file.path.display();
    for attempts_left in (0..PASSPHRASE_ATTEMPTS).rev() {
        let entered = prompt(&file.path, attempts_left + 1 < PASSPHRASE_ATTEMPTS).map_err(|error| {
            Failure::new(Reason::Usage, format!("cannot prompt for the passphrase of {shown}: {error}"))
        })?;
        let Some(passphrase) = entered else { break };
        match file.unlock(&passphrase) {
            Ok(identity) => {
                keyring.identities.push(identity);
                return Ok(());
            }
            Err(KeyError::WrongPassphrase { .. }) if attempts_left > 0 => {}
            Err(error) => return Err(key_failure(&error)),
        }
    }
    if is_explicit {
        let message = format!("cannot prompt for the passphrase of {shown} without a terminal");
        return Err(Failure::new(Reason::Usage, message)
            .hint(format!("start an agent (`eval $(ssh-agent)`), then run `ssh-add {shown}`")));
    }
    keyring.skipped.push(passphrase_note(&file.path));
    Ok(())
}

fn passphrase_note(path: &Path) -> String {
    format!("{0} (needs a passphrase: run `ssh-add {0}`)", path.display())
}

fn key_failure(error: &KeyError) -> Failure {
    Failure::new(Reason::Usage, error.to_string()).hint(error.hint())
}

#[cfg(test)]
#[path = "keys_tests.rs"]
mod tests;
