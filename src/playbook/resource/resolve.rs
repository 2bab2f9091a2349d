//! Gives resources access to the inputs that a step does not contain: templates, secrets, facts and
//! the clock.

use crate::facts::Facts;
use crate::secrets::Secrets;

/// The source from which a resource fills in its content. Resources are resolved after the probe,
/// because templates may read facts.
pub trait Resolver {
    /// Renders the template called `name` for the resource's host.
    fn template(&self, name: &str) -> Result<String, ResolveError>;
    /// Returns the cluster's secrets, or `None` if they are unavailable, as in `drift-check`.
    fn secrets(&self) -> Option<&Secrets>;
    /// Returns the facts of the resource's host, so that a resource can reuse a value that already
    /// exists in another form.
    fn facts(&self) -> &Facts;
    /// Returns the current Unix time in seconds.
    fn now(&self) -> u64;
    /// Returns the inventory's value of `table.key`, or null if the inventory has no such key.
    fn setting(&self, _table: &str, _key: &str) -> serde_json::Value {
        serde_json::Value::Null
    }
}

#[derive(Debug, thiserror::Error)]
pub enum ResolveError {
    #[error("{0}")]
    Render(#[from] crate::base::problem::Problems),
    #[error("{0}")]
    Pki(#[from] crate::secrets::pki::PkiError),
    #[error("{0}")]
    Io(#[from] std::io::Error),
    #[error("the secret {0} {1}")]
    Password(String, crate::secrets::scram::PasswordError),
    #[error("no node has reported {0} yet")]
    NotObserved(String),
    /// The secrets are unavailable, so the desired state is unknown. This does not indicate a
    /// fault.
    #[error("requires the secrets, which are not available")]
    NoSecrets,
}
