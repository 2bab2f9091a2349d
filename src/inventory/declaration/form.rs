//! Owns the types that a component's setting can have, by the names that playbooks give
//! them. Must not know any component.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use serde::Serialize;
use serde_json::Value as Json;

use crate::inventory::address::{AddressRange, Cidr};
use crate::inventory::choice::{Period, Scalar};
use crate::inventory::reader::{Node, Reader};
use crate::inventory::service_names::{data_key, record_name, variable};
use crate::inventory::text::{
    Bucket, Calendar, DnsName, Email, Endpoint, HostPath, Image, Name, Quantity, Release, SecretName, Size,
    Text, Url, User, Word,
};
use crate::inventory::value::{Value, accepts, tried};
use crate::inventory::wrong::Wrong;

/// How one value of TOML is read.
#[derive(Debug, Clone, Copy)]
pub(super) struct Form {
    pub(super) expects: &'static str,
    pub(super) accepts: fn(&str) -> bool,
    pub(super) read: fn(Node<'_, '_>, &str, &mut Reader) -> Option<Json>,
}

impl Form {
    /// What a value comes to, as it would stand in the file.
    pub(super) fn tried(&self, value: &str) -> Option<Json> {
        tried(value, self.read)
    }
}

/// A type with its name: one value, a list of them, a table that holds one under each name.
#[derive(Debug)]
pub(super) struct Type {
    pub(super) name: &'static str,
    pub(super) one: Form,
    pub(super) list: Form,
    pub(super) table: Form,
}

pub(super) const fn form<T: Value + Serialize>() -> Form {
    Form { expects: T::EXPECTS, accepts: accepts::<T>, read: json::<T> }
}

const fn of<T: Value + Serialize>(name: &'static str) -> Type {
    Type { name, one: form::<T>(), list: form::<Vec<T>>(), table: form::<BTreeMap<String, T>>() }
}

fn json<T: Value + Serialize>(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Json> {
    T::read(value, path, reader).and_then(|value| serde_json::to_value(value).ok())
}

/// docs/components.md has the same list.
pub(super) const TYPES: &[Type] = &[
    of::<bool>("switch"),
    of::<u32>("number"),
    of::<u16>("port"),
    of::<Text>("text"),
    of::<Word>("word"),
    of::<Scalar>("value"),
    of::<Name>("name"),
    of::<Name>("host"),
    of::<Ipv4Addr>("address"),
    of::<Cidr>("network"),
    of::<AddressRange>("range"),
    of::<DnsName>("dns_name"),
    of::<HostPath>("path"),
    of::<User>("user"),
    of::<Size>("size"),
    of::<Period>("time"),
    of::<Calendar>("calendar"),
    of::<Release>("release"),
    of::<Email>("email"),
    of::<Bucket>("bucket"),
    of::<Endpoint>("endpoint"),
    of::<Url>("url"),
    of::<Image>("image"),
    of::<Quantity>("quantity"),
    of::<Scalar>(PARAMETER),
    of::<SecretName>(SECRET),
    of::<SecretName>(GIVEN_SECRET),
];

/// Checks one key of a setting that is a table.
pub(super) type KeyCheck = fn(&str) -> Result<(), Wrong>;

/// The types that the keys of a table can have.
pub(super) const KEY_TYPES: &[(&str, KeyCheck)] =
    &[("dns_name", record_name), ("variable", variable), ("data_key", data_key)];

/// The value of a PostgreSQL parameter, in a table whose keys are the parameter names.
pub(super) const PARAMETER: &str = "parameter";

/// A value that is made where nobody made it.
pub(super) const SECRET: &str = "secret";

/// One that somebody else makes, such as another program's password.
pub(super) const GIVEN_SECRET: &str = "given_secret";
