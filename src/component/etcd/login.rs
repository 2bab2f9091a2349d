//! Logs in to etcd as root, and resets the root password if it was lost with the secrets file.

use crate::base::shell::{quote, words};
use crate::component::etcd::api::{ETCD_API, json_lines};
use crate::playbook::resource::{ResolveError, Resolver};
use crate::secrets::pki::{CertificateAuthority, LeafSpec};
use crate::secrets::secret::Secret;

const RESET_ROOT: &str = include_str!("reset_root.sh");

#[derive(Debug, Clone, Default)]
pub struct RootLogin {
    /// The root passwords that etcd may currently accept, newest first.
    passwords: Vec<Secret>,
    /// The CA that issues a client certificate for root, and the current time. Both are set only
    /// after `secrets recover`.
    issuer: Option<(CertificateAuthority, u64)>,
}

impl RootLogin {
    pub(crate) fn resolve(resolver: &dyn Resolver) -> Result<Self, ResolveError> {
        let secrets = resolver.secrets().ok_or(ResolveError::NoSecrets)?;
        let issuer = secrets.is_recovered().then(|| (secrets.authority.clone(), resolver.now()));
        Ok(Self { passwords: secrets.current_and_previous("etcd.root"), issuer })
    }

    /// Returns the shell code that defines the etcd functions and logs in at one of `endpoints`. A
    /// password reset may go through any of `members`. Both arguments are lists of URLs separated
    /// by spaces.
    pub(crate) fn script(&self, ca: &str, identity: &str, endpoints: &str, members: &str) -> String {
        format!(
            "{ETCD_API}\n{}etcd_login {} {}\n",
            self.reset(members).unwrap_or_default(),
            words([ca, identity, &json_lines(&self.passwords)]),
            words(endpoints.split_whitespace())
        )
    }

    fn reset(&self, members: &str) -> Option<String> {
        let (authority, now) = self.issuer.as_ref()?;
        // Choose a password without whitespace, because etcdctl reads a password only up to the first
        // space.
        let password =
            self.passwords.iter().find(|password| !password.expose().contains(char::is_whitespace))?;
        let usages = vec!["client".to_owned()];
        let root = LeafSpec { common_name: Some("root".to_owned()), names: Vec::new(), usages, days: 1 };
        let (certificate, key) = authority.issue(&root, *now).ok()?;
        Some(format!(
            "{RESET_ROOT}\netcd_reset_certificate={} etcd_reset_key={} etcd_reset_password={} etcd_reset_endpoints={}\n",
            quote(&certificate),
            quote(key.expose()),
            quote(password.expose()),
            quote(members)
        ))
    }
}
