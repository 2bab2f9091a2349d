//! The `cluster_files` resource: an age-encrypted archive of the operator's cluster directory and
//! secrets, stored on a host.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::change::{self, ActualState, Change, Fields};
use super::{File, Prerequisite, Removable, RemovalPolicy, ResolveError, Resolver, ResourceKind, Script};
use crate::base::shell::quote;
use crate::facts::{Facts, Needs, View};
use crate::playbook::local_inputs::LocalFile;
use crate::secrets::Secrets;
use crate::secrets::scram::hmac_hex;
use crate::secrets::secret::Secret;

/// The name of the secrets file in the archive, regardless of how the operator stores them.
const SECRETS_FILE: &str = "secrets.toml";

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterFiles {
    /// The directory for the archives, which have names such as `cluster.2026-12-21T173000.age`.
    pub path: String,
    /// The public keys that can decrypt the archives, one per line, in the form that `age -r`
    /// accepts.
    pub recipients: String,
    /// The content of each file, keyed by its path relative to the inventory's directory.
    #[serde(skip)]
    pub files: BTreeMap<String, String>,
    /// The further files that the inventory names, which keep their modes and need not be text.
    #[serde(skip)]
    pub local_files: BTreeMap<String, LocalFile>,
    /// The base64-encoded tar archive of the files and secrets.
    #[serde(skip)]
    packed: Option<Secret>,
    /// A keyed hash that reveals only whether anything changed since the last archive.
    #[serde(skip)]
    digest: Option<Secret>,
}

impl ClusterFiles {
    /// Returns the marker file that holds the digest of the newest archive.
    fn marker_file(&self) -> File {
        let path = format!("{}/.cluster", self.path);
        File { text: self.digest.clone(), mode: "0600".to_owned(), ..File::literal(&path, "") }
    }

    /// Builds the base64-encoded tar archive. Its files get the Unix time `now` as their mtime.
    fn build_archive(&self, secrets: &Secret, now: u64) -> std::io::Result<Secret> {
        let mut archive = tar::Builder::new(Vec::new());
        let texts = self.files.iter().map(|(name, text)| (name.as_str(), text.as_str()));
        let texts = texts
            .chain([(SECRETS_FILE, secrets.expose())])
            .map(|(name, text)| (name, text.as_bytes(), 0o600));
        // An archive cannot have a path outside its directory.
        let is_inside = |name: &str| !name.starts_with('/') && name.split('/').all(|part| part != "..");
        let local = self.local_files.iter().filter(|(name, _)| is_inside(name));
        for (name, bytes, mode) in
            texts.chain(local.map(|(name, file)| (name.as_str(), &*file.bytes, file.mode)))
        {
            let mut header = tar::Header::new_gnu();
            header.set_size(bytes.len() as u64);
            header.set_mode(mode);
            header.set_mtime(now);
            archive.append_data(&mut header, name, bytes)?;
        }
        Ok(Secret::new(data_encoding::BASE64.encode(&archive.into_inner()?)))
    }

    /// Computes the digest of the files, secrets and recipients. Previous secrets are left out
    /// because `apply` discards them when it finishes, which must not count as a change.
    fn compute_digest(&self, secrets: &Secrets) -> std::io::Result<Secret> {
        let settled = secrets.after_rollout();
        let text = settled.as_ref().unwrap_or(secrets).to_file_text()?;
        let files = self.files.iter().map(|(name, text)| format!("{name}\n{text}\n"));
        let files = files
            .chain(self.local_files.iter().map(|(name, file)| format!("{name}\n{}\n", file.fingerprint())));
        let all = files.chain([text.expose().to_owned(), self.recipients.clone()]).collect::<String>();
        Ok(Secret::new(format!("{}\n", hmac_hex(&secrets.authority.key_pem, &all))))
    }
}

impl ResourceKind for ClusterFiles {
    fn name(&self) -> String {
        self.path.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.path]
    }

    fn add_needs(&self, needs: &mut Needs) {
        self.marker_file().add_needs(needs);
    }

    fn desired_state(&self) -> Option<Fields> {
        self.marker_file().desired_state()
    }

    fn actual_state(&self, host: &Facts, cluster: &View) -> ActualState {
        self.marker_file().actual_state(host, cluster)
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        change::compare(self.desired_state(), self.actual_state(host, cluster))
    }

    fn apply_script(&self, change: &Change) -> Script {
        let recipient_args: String =
            self.recipients.lines().map(|key| format!(" -r {}", quote(key))).collect();
        let packed = self.packed.as_ref().map_or("", Secret::expose);
        Script::new(format!(
            "umask 077\ncd {}\nprintf %s {} | base64 -d | age{recipient_args} -o cluster.part\nsync cluster.part\n\
             mv cluster.part \"cluster.$(date -u +%Y-%m-%dT%H%M%S).age\"\n{}",
            quote(&self.path),
            quote(packed),
            self.marker_file().apply_script(change).expose()
        ))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        let secrets = resolver.secrets().ok_or(ResolveError::NoSecrets)?;
        self.digest = Some(self.compute_digest(secrets)?);
        self.packed = Some(self.build_archive(&secrets.to_file_text()?, resolver.now())?);
        Ok(())
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        self.marker_file().implicit_prerequisites()
    }
}

impl Removable for ClusterFiles {
    /// The archives are never removed because they are data, like the other files in their
    /// directory.
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::Never
    }
}
