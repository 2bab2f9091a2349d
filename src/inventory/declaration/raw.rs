//! The declarations in a playbook as they are deserialized, before validation.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;
use toml::Spanned;

use super::constraints::Runtime;
use crate::base::hint::Edit;

pub(super) type Text = Spanned<String>;

/// The `[playbook]` table. The `playbook` module reports errors in it, so they are ignored here.
#[derive(Deserialize)]
pub(super) struct Head {
    pub(super) playbook: Header,
}

#[derive(Deserialize)]
pub(super) struct Header {
    pub(super) name: Text,
    pub(super) title: String,
    pub(super) on: Option<IgnoredAny>,
    #[serde(default)]
    pub(super) needs: Vec<String>,
    pub(super) when: Option<String>,
    pub(super) memory_mib: Option<Spanned<toml::Value>>,
    pub(super) hosts: Option<Spanned<toml::Value>>,
    #[serde(default)]
    pub(super) repeatable: bool,
}

#[derive(Deserialize)]
pub(super) struct Body {
    #[serde(default)]
    pub(super) settings: BTreeMap<String, Spanned<RawSetting>>,
    #[serde(default)]
    pub(super) port: Vec<Spanned<RawPort>>,
    #[serde(default)]
    pub(super) validation: Vec<Spanned<RawValidation>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawSetting {
    pub(super) r#type: Option<Spanned<TypeName>>,
    /// The values that the setting allows, as an alternative to `type`. The first value is the default.
    pub(super) choices: Option<Spanned<Vec<String>>>,
    /// The type of the keys, if the setting is a table.
    pub(super) keys: Option<Text>,
    pub(super) doc: String,
    pub(super) default: Option<Spanned<toml::Value>>,
    pub(super) from: Option<Text>,
    pub(super) role: Option<Text>,
    #[serde(default)]
    pub(super) optional: bool,
    pub(super) min: Option<u64>,
    pub(super) max: Option<u64>,
    #[serde(default)]
    pub(super) unique: bool,
    pub(super) requires: Option<Text>,
    pub(super) runtimes: Option<Vec<Runtime>>,
}

/// The `type` of a setting, such as `"port"`, `["address"]` or `{ each = "address" }`.
#[derive(Deserialize)]
#[serde(untagged)]
pub(super) enum TypeName {
    One(String),
    List([String; 1]),
    Table { each: String },
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawPort {
    pub(super) name: Option<String>,
    pub(super) number: Spanned<toml::Value>,
    /// The role of a setting, if only its nodes listen on the port.
    pub(super) on: Option<Text>,
    #[serde(default = "tcp")]
    pub(super) protocol: Text,
    #[serde(default)]
    pub(super) from: Vec<Text>,
    pub(super) description: String,
    /// How the service authenticates its clients.
    pub(super) auth: Option<String>,
    /// The name of the listening service, if it differs from the component's name.
    pub(super) service: Option<String>,
    /// The HTTP path at which the port serves Prometheus metrics.
    pub(super) metrics: Option<String>,
}

fn tcp() -> Text {
    Spanned::new(0..0, "tcp".to_owned())
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawValidation {
    pub(super) when: Text,
    pub(super) message: String,
    pub(super) help: String,
    pub(super) fix: Option<Edit>,
    /// An expression for the values that the hint offers.
    pub(super) suggest: Option<Text>,
    pub(super) at: Option<Text>,
    #[serde(default)]
    pub(super) warning: bool,
    /// The code by which an inventory acknowledges the warning.
    pub(super) code: Option<Text>,
}
