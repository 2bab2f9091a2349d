//! The `etcd_auth` resource kind, which creates etcd's users and roles and enables authentication.

use data_encoding::BASE64;
use serde::{Deserialize, Serialize};

use crate::base::shell::quote;
use crate::component::etcd::api::{ETCD_API, json_quoted};
use crate::component::etcd::password::{
    etcd_fingerprint_path, password_fingerprint, write_fingerprint_command,
};
use crate::facts::{Facts, Needs, View};
use crate::playbook::resource::change::{ActualState, Change, Fields, fields};
use crate::playbook::resource::{Removable, RemovalPolicy, ResolveError, Resolver, ResourceKind, Script};
use crate::secrets::secret::Secret;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdAuth {
    #[serde(default)]
    pub name: String,
    /// The user whose access is limited to reading and writing the keys under `prefix`.
    pub user: String,
    pub prefix: String,
    pub endpoints: String,
    pub ca: String,
    pub identity: String,
    #[serde(skip)]
    pub root_password: Option<Secret>,
    #[serde(skip)]
    pub user_password: Option<Secret>,
    /// The password fingerprints (keyed hashes) of root and of `user`, each paired with its user
    /// name.
    #[serde(skip)]
    pub marks: Vec<(String, String)>,
}

/// Returns etcd's range end for `prefix`: the first key after all keys with that prefix.
fn range_end(prefix: &str) -> Vec<u8> {
    let mut end = prefix.as_bytes().to_vec();
    while let Some(last) = end.pop() {
        if last < 0xff {
            end.push(last + 1);
            return end;
        }
    }
    vec![0]
}

impl ResourceKind for EtcdAuth {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn set_step_name(&mut self, step: &str) {
        step.clone_into(&mut self.name);
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.ca, &self.identity]
    }

    /// Requests the password fingerprints, which show whether the local secrets are up to date.
    fn add_needs(&self, needs: &mut Needs) {
        needs.hashes.extend(["root", self.user.as_str()].map(etcd_fingerprint_path));
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("authentication", "on")]))
    }

    fn actual_state(&self, _host: &Facts, cluster: &View) -> ActualState {
        match cluster.services.etcd.is_auth_enabled {
            Some(true) => ActualState::Fields(fields([("authentication", "on")])),
            Some(false) => ActualState::Fields(fields([("authentication", "off")])),
            None => ActualState::Deferred("no etcd member is responding yet".to_owned()),
        }
    }

    fn apply_script(&self, _change: &Change) -> Script {
        let password = |secret: &Option<Secret>| quote(&json_quoted(secret.as_ref()));
        let permission = format!(
            "{{\"name\":\"{}\",\"perm\":{{\"permType\":\"READWRITE\",\"key\":\"{}\",\"range_end\":\"{}\"}}}}",
            self.user,
            BASE64.encode(self.prefix.as_bytes()),
            BASE64.encode(&range_end(&self.prefix))
        );
        let marks: String =
            self.marks.iter().map(|(user, mark)| write_fingerprint_command(user, mark)).collect();
        Script::new(format!(
            "{ETCD_API}\nroot={root} user={user}\netcd_login {ca} {identity} \"$root\" {endpoints}\n\
             etcd_enable_auth \"$root\" {name} \"$user\" {permission}\n{marks}",
            root = password(&self.root_password),
            user = password(&self.user_password),
            ca = quote(&self.ca),
            identity = quote(&self.identity),
            endpoints = crate::base::shell::words(self.endpoints.split_whitespace()),
            permission = quote(&permission),
            name = quote(&self.user),
        ))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        let secrets = resolver.secrets().ok_or(ResolveError::NoSecrets)?;
        self.root_password = secrets.get("etcd.root").cloned();
        self.user_password = secrets.get(&format!("etcd.{}", self.user)).cloned();
        let accounts = [("root", &self.root_password), (self.user.as_str(), &self.user_password)];
        let fingerprints = accounts.into_iter().filter_map(|(user, password)| {
            Some((user.to_owned(), password_fingerprint(&secrets.authority, user, password.as_ref()?)))
        });
        self.marks = fingerprints.collect();
        Ok(())
    }

    fn is_diff_deferred(&self) -> bool {
        true
    }
}

impl Removable for EtcdAuth {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::Never
    }
}

#[cfg(test)]
mod tests {
    use super::range_end;

    #[test]
    fn the_range_ends_after_the_prefix() {
        assert_eq!(range_end("/hac/"), b"/hac0");
        assert_eq!(range_end("a\u{7f}"), b"a\x80");
    }
}
