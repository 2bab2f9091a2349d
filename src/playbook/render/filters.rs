//! Registration of hacluster's own template filters.

use std::sync::Arc;

use data_encoding::BASE64;
use minijinja::value::{Kwargs, Value};
use minijinja::{Environment, Error, ErrorKind};

use crate::base::escape::{FILTERS, json_for_yaml, slug};
use crate::base::printed_command::HACLUSTER;
use crate::playbook::resource::sha256;
use crate::secrets::Secrets;
use crate::secrets::bcrypt::reproducible_hash;
use crate::secrets::derived_secret::{derived_key, derived_uuid};
use crate::secrets::scram::{reproducible_client_key, reproducible_verifier};

/// The source of an error that an escaping filter raised.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub(super) struct Unwritable {
    pub(super) message: String,
    pub(super) hint: String,
}

impl Unwritable {
    fn new(value: &str, reason: &str, secrets: Option<&Secrets>) -> Self {
        let known = secrets.into_iter().flat_map(Secrets::iter);
        let within = known.filter(|(_, secret)| value.contains(secret.expose()));
        match within.max_by_key(|(_, secret)| secret.expose().len()) {
            Some((name, _)) => Self {
                message: format!("the secret {name} {reason}"),
                hint: format!("set another value with `{HACLUSTER} secrets set {name}`"),
            },
            None => Self { message: format!("the value {reason}"), hint: "change the value".to_owned() },
        }
    }

    fn into_error(self) -> Error {
        Error::new(ErrorKind::InvalidOperation, self.message.clone()).with_source(self)
    }
}

/// Adds the filters. `secrets` is used to name the secret in an error.
pub(super) fn register(env: &mut Environment<'static>, secrets: Option<&Arc<Secrets>>) {
    for (name, filter) in FILTERS {
        let secrets = secrets.cloned();
        env.add_filter(*name, move |value: String| {
            filter(&value).map_err(|reason| Unwritable::new(&value, reason, secrets.as_deref()).into_error())
        });
    }
    let known = secrets.cloned();
    env.add_filter("bcrypt", move |password: String, account: String| {
        reproducible_hash(&password, &account)
            .map_err(|reason| Unwritable::new(&password, reason, known.as_deref()).into_error())
    });
    env.add_filter("tojson", |value: &Value, indent: Option<Value>, options: Kwargs| {
        minijinja::filters::tojson(value, indent, options).map(|json| json_for_yaml(&json.to_string()))
    });
    env.add_filter("listed_image", |image: &str| {
        crate::facts::services::docker::short_name(image).to_owned()
    });
    env.add_filter("slug", |value: String| slug(&value));
    env.add_filter("sql_identifier", |value: String| crate::base::sql::identifier(&value));
    env.add_filter("sha256", |value: String| sha256(&value));
    env.add_filter("scram", |password: String, cluster: String, user: String| {
        reproducible_verifier(&password, &cluster, &user).expose().to_owned()
    });
    env.add_filter("scram_client_key", |password: String, cluster: String, user: String| {
        reproducible_client_key(&password, &cluster, &user).expose().to_owned()
    });
    env.add_filter("derived_uuid", |value: String| derived_uuid(&value));
    env.add_filter("derived_key", |value: String| derived_key(&value));
    env.add_filter("base64", |value: String| BASE64.encode(value.as_bytes()));
}
