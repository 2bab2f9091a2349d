//! The types that a playbook can give to a setting.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use serde::Serialize;
use serde_json::Value as Json;

use crate::inventory::reader::{Node, Reader};
use crate::inventory::time_count::{Days, Milliseconds, Seconds};
use crate::inventory::value::address::{AddressRange, Cidr};
use crate::inventory::value::certificates::Certificates;
use crate::inventory::value::choice::{Period, Scalar};
use crate::inventory::value::command::Command;
use crate::inventory::value::counts::Bytes;
use crate::inventory::value::invalid::InvalidValue;
use crate::inventory::value::nested::Nested;
use crate::inventory::value::quantity::{Cpu, Quota};
use crate::inventory::value::service_names::{data_key, login, record_name, registry_host, variable};
use crate::inventory::value::text::{
    AgeRecipient, Bucket, Calendar, Capacity, DnsName, Email, Endpoint, FilePath, Fingerprint, HostOrTag,
    HostPath, HttpUrl, Image, Interface, IpNetwork, MailServer, Mailbox, Memory, Name, ProbePath, Quantity,
    RecordName, Release, ReleaseWithV, SecretName, SiteName, Size, SshPublicKey, Text, Url, UrlPath, User,
    WebOrigin, Word,
};
use crate::inventory::value::variable_value::VariableValue;
use crate::inventory::value::volume::VolumeText;
use crate::inventory::value::{Value, accepts, tried};

/// The parser of a TOML value, with a description of the values that it accepts.
#[derive(Debug, Clone, Copy)]
pub(super) struct Form {
    pub(super) expects: &'static str,
    pub(super) element: Option<&'static str>,
    pub(super) accepts: fn(&str) -> bool,
    pub(super) read: fn(Node<'_, '_>, &str, &mut Reader) -> Option<Json>,
}

impl Form {
    /// Parses `value`, which is in TOML syntax. Returns `None` if it is invalid.
    pub(super) fn parse(&self, value: &str) -> Option<Json> {
        tried(value, self.read)
    }
}

/// A named type, with the parsers for a single value, a list of values and a table of values.
#[derive(Debug)]
pub(super) struct Type {
    pub(super) name: &'static str,
    pub(super) one: Form,
    pub(super) list: Form,
    pub(super) table: Form,
}

pub(super) const fn form<T: Value + Serialize>() -> Form {
    Form { expects: T::EXPECTS, element: T::ELEMENT, accepts: accepts::<T>, read: json::<T> }
}

const fn named<T: Value + Serialize>(name: &'static str) -> Type {
    Type { name, one: form::<T>(), list: form::<Vec<T>>(), table: form::<BTreeMap<String, T>>() }
}

fn json<T: Value + Serialize>(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Json> {
    T::read(value, path, reader).and_then(|value| serde_json::to_value(value).ok())
}

/// All setting types. `docs/reference/playbooks.md` documents them.
pub(super) const TYPES: &[Type] = &[
    named::<bool>("bool"),
    named::<u32>("number"),
    named::<i64>("integer"),
    named::<Bytes>("bytes"),
    named::<u16>("port"),
    named::<Text>("text"),
    named::<Command>(COMMAND),
    named::<Word>("identifier"),
    named::<Scalar>("value"),
    named::<BTreeMap<String, Scalar>>("table"),
    named::<Nested>("json"),
    named::<Name>("name"),
    named::<Name>("host"),
    named::<HostOrTag>("selector"),
    named::<Ipv4Addr>("address"),
    named::<Cidr>("network"),
    named::<IpNetwork>("ip_network"),
    named::<Interface>("interface"),
    named::<AddressRange>("range"),
    named::<DnsName>("dns_name"),
    named::<SiteName>("site_name"),
    named::<RecordName>("record_name"),
    named::<HostPath>("path"),
    named::<FilePath>("file_path"),
    named::<User>("user"),
    named::<Size>("size"),
    named::<Capacity>("capacity"),
    named::<Memory>("memory"),
    named::<Cpu>("cpu"),
    named::<Period>("duration"),
    named::<Milliseconds>("milliseconds"),
    named::<Seconds>("seconds"),
    named::<Days>("days"),
    named::<Calendar>("calendar"),
    named::<Release>("release"),
    named::<ReleaseWithV>("release_with_v"),
    named::<Email>("email"),
    named::<Mailbox>("mailbox"),
    named::<MailServer>("mail_server"),
    named::<Bucket>("bucket"),
    named::<Endpoint>("endpoint"),
    named::<Url>("url"),
    named::<HttpUrl>("http_url"),
    named::<WebOrigin>("origin"),
    named::<UrlPath>("url_path"),
    named::<ProbePath>("probe_path"),
    named::<Image>("image"),
    named::<Quantity>("quantity"),
    named::<Quota>("quota"),
    named::<Certificates>("certificates"),
    named::<VolumeText>("volume"),
    named::<VariableValue>(VARIABLE_VALUE),
    named::<AgeRecipient>("recipient"),
    named::<SshPublicKey>("ssh_public_key"),
    named::<Fingerprint>("fingerprint"),
    named::<Scalar>(PARAMETER),
    named::<SecretName>(SECRET),
    named::<SecretName>(GENERATED_SECRET),
    named::<SecretName>(GIVEN_SECRET),
    named::<SecretName>(SECRET_REFERENCE),
];

/// Checks one key of a setting that is a table.
pub(super) type KeyCheck = fn(&str) -> Result<(), InvalidValue>;

/// The types that the keys of a table can have.
pub(super) const KEY_TYPES: &[(&str, KeyCheck)] = &[
    ("dns_name", record_name),
    ("variable", variable),
    ("data_key", data_key),
    ("login", login),
    ("registry", registry_host),
];

/// The type of a whole argument list. Like other lists, it is empty by default.
pub(super) const COMMAND: &str = "command";

/// The value of a PostgreSQL parameter, in a table whose keys are the parameter names.
pub(super) const PARAMETER: &str = "parameter";

/// The value of an environment variable, which can refer to secrets inside its text.
pub(super) const VARIABLE_VALUE: &str = "variable_value";

/// The type of a secret that hacluster generates if it does not exist.
pub(super) const SECRET: &str = "secret";

/// Like [`SECRET`], but without a default name, so that the setting can be optional.
pub(super) const GENERATED_SECRET: &str = "generated_secret";

/// The type of a secret that the user must provide, such as the password of an external service.
pub(super) const GIVEN_SECRET: &str = "given_secret";

/// Like [`GIVEN_SECRET`], but without a default name, so that the setting can be optional.
pub(super) const SECRET_REFERENCE: &str = "secret_reference";
