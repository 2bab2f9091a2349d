//! The `secret://` references in an inventory.

use serde_json::Value;

use super::file::Inventory;
use super::key::join_path;
use crate::inventory::product::app::DockerApp;
use crate::inventory::product::ingress::Certificate;
use crate::inventory::product::postgres::objects::{PostgresUser, default_password_name};
use crate::inventory::value::variable_value::{Part, PartKind};

/// A `secret://name` reference.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecretReference {
    pub name: String,
    /// The key that holds the reference, such as `postgres.user[0].password`.
    pub path: String,
    /// True if the inventory sets the reference explicitly, to a secret name other than the default.
    pub written: bool,
}

impl SecretReference {
    /// Describes the secret by its key, such as `password` or `api key`.
    pub fn kind(&self) -> String {
        self.path.rsplit('.').next().unwrap_or_default().replace('_', " ")
    }
}

impl Inventory {
    /// Returns the secret references of all tables that are not disabled.
    pub fn secrets_referred(&self) -> Vec<SecretReference> {
        let mut found = Vec::new();
        // Serialising the tables cannot fail.
        collect_references("", &serde_json::to_value(&self.tables).unwrap_or_default(), &mut found);
        for file in self.app_files.iter().filter(|file| file.source.is_some()) {
            collect_references(&file.key, &file.template().into(), &mut found);
        }
        found
            .into_iter()
            .map(|(path, name)| SecretReference {
                written: self.is_written(&path) && !self.is_default_secret(&path, &name),
                name,
                path,
            })
            .collect()
    }

    /// Returns the required secrets that are issued externally, which hacluster cannot generate.
    pub fn secrets_given(&self) -> Vec<SecretReference> {
        let (ingress, tunnel) = (&self.ingress, self.cloudflare.enabled.on());
        let needed = [
            ("cloudflare.api_token", tunnel && self.cloudflare.credentials.is_none()),
            ("cloudflare.credentials", tunnel),
            ("postgres.tls_ca", true),
            ("postgres.tls_certificate", true),
            ("postgres.tls_key", true),
            ("s3.access_key", true),
            ("s3.secret_key", true),
            ("ingress.dns_token", ingress.enabled.on() && ingress.certificate == Certificate::Dns01),
        ];
        let is_needed = |reference: &SecretReference| {
            needed.contains(&(reference.path.as_str(), true))
                || reference.path.starts_with("k3s.registry[")
                || self.enabled_components().any(|component| component.is_given(&reference.path))
        };
        self.secrets_referred().into_iter().filter(is_needed).collect()
    }

    /// Returns the secrets that component templates read, each with the component's name. Components that
    /// run on no node are skipped.
    pub fn secrets_of_components(&self) -> Vec<(&'static str, String)> {
        let hosts = self.hosts();
        // An application on Docker nodes gives them no role of its own.
        let has_nodes = |name: &str| {
            hosts.iter().any(|host| host.has(name)) || (name == "app" && !DockerApp::all(self).is_empty())
        };
        let runs = self.enabled_components().filter(|component| has_nodes(component.name));
        let secrets = runs.flat_map(|component| {
            component.secrets(self.of(component)).map(move |secret| (component.name, secret.to_owned()))
        });
        let in_files = self.app_files.iter().flat_map(|file| Part::names(file.template(), PartKind::Secret));
        secrets.chain(in_files.map(|secret| ("app", secret.to_owned()))).collect()
    }

    /// Returns true if `name` is the default secret name for the key `path`.
    fn is_default_secret(&self, path: &str, name: &str) -> bool {
        let is_user_default = |user: &PostgresUser| default_password_name(user).name() == name;
        let user = path.strip_prefix("postgres.user[").and_then(|rest| rest.split(']').next()?.parse().ok());
        match user {
            Some(at) => self.postgres.user.get::<usize>(at).is_some_and(is_user_default),
            None if is_named_after_key(path, name) => true,
            None if self.enabled_components().any(|one| one.generates_optional_secret(path, name)) => true,
            None => self
                .catalog
                .schema()
                .default_of(path)
                .is_some_and(|default| default == format!("\"secret://{name}\"")),
        }
    }
}

/// Returns true if `name` is the default for an entry in a component's table of secrets, such as
/// `timescaledb-grafana` for `timescaledb.readers.grafana`.
fn is_named_after_key(path: &str, name: &str) -> bool {
    let mut parts = path.splitn(3, '.');
    let (component, key) = (parts.next().unwrap_or_default(), parts.nth(1));
    key.is_some_and(|key| name == format!("{component}-{key}"))
}

fn collect_references(path: &str, value: &Value, found: &mut Vec<(String, String)>) {
    match value {
        Value::String(text) => {
            found.extend(Part::names(text, PartKind::Secret).map(|name| (path.to_owned(), name.to_owned())));
        }
        Value::Array(items) => {
            for (at, item) in items.iter().enumerate() {
                collect_references(&format!("{path}[{at}]"), item, found);
            }
        }
        Value::Object(map) if map.get("enabled") != Some(&Value::Bool(false)) => {
            for (key, value) in map {
                collect_references(&join_path(path, key), value, found);
            }
        }
        _ => {}
    }
}
