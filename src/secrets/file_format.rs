//! The TOML format of the secrets file, before any encryption.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{CaRotation, CaRotationStage, Secrets};
use crate::base::{format_version, plain_file};
use crate::secrets::pki::CertificateAuthority;
use crate::secrets::secret::Secret;

const FILE_HEADER: &str = "# The cluster's secrets. Keep this file safe and out of git: without it, no node\n\
    # can be added or rebuilt. Keep its mode at 0600, and change it with `hacluster secrets`.\n";

/// The newest format of the file that this program reads, and the one it writes.
pub(super) const VERSION: u32 = 1;

/// The version field of the secrets file, which is the only field that every future format must keep.
#[derive(Deserialize)]
struct Header {
    version: u32,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredSecrets {
    #[serde(default = "format_version::first")]
    version: u32,
    authority_certificate: String,
    authority_key: String,
    /// The names of all versions (generations) of the secrets up to the current one, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    generations: Vec<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    recovered: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    provisional: bool,
    values: Values,
    /// The replaced values, which are kept until every host has the new ones.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    previous: BTreeMap<String, Vec<String>>,
    /// The state of a CA rotation, while one is in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    succession: Option<StoredCaRotation>,
}

/// The stage of a CA rotation, with the CA that is not issuing: the next or the previous one.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredCaRotation {
    stage: CaRotationStage,
    certificate: String,
    key: String,
}

type Values = BTreeMap<String, String>;

/// Parses TOML. The error is a 1-based line number and a cause that quotes nothing from the file.
fn parse_toml<T: serde::de::DeserializeOwned>(text: &str) -> Result<T, (usize, String)> {
    // Normalize line endings first. The TOML parser keeps CRLF inside multi-line strings, which would alter
    // the CA certificate.
    let text = Secret::new(plain_file::normalized(text));
    let text = text.expose();
    let line =
        |error: &toml::de::Error| error.span().map_or(1, |span| text[..span.start].matches('\n').count() + 1);
    let document =
        toml::de::Deserializer::parse(text).map_err(|error| (line(&error), error.message().to_owned()))?;
    T::deserialize(document).map_err(|error| {
        // Serde quotes the offending key or value before the part that it expected.
        let cause = match error.message().rsplit_once(", expected ") {
            Some((_, expected)) => format!("expected {expected}"),
            None if error.message().starts_with("missing field") => error.message().to_owned(),
            None => "invalid value".to_owned(),
        };
        (line(&error), cause)
    })
}

pub(super) fn version(text: &str) -> u32 {
    parse_toml::<Header>(text).map_or(format_version::first(), |header| header.version)
}

pub(super) fn parse_values(text: &str) -> Result<BTreeMap<String, Secret>, usize> {
    Ok(wrap_values(parse_toml::<Values>(text).map_err(|(line, _)| line)?))
}

pub(super) fn serialize_values(secrets: &Secrets) -> std::io::Result<Secret> {
    toml::to_string(&expose_values(secrets)).map(Secret::new).map_err(std::io::Error::other)
}

fn wrap_values(values: Values) -> BTreeMap<String, Secret> {
    values.into_iter().map(|(name, value)| (name, Secret::new(value))).collect()
}

fn expose_values(secrets: &Secrets) -> Values {
    secrets.values.iter().map(|(name, value)| (name.clone(), value.expose().to_owned())).collect()
}

pub(super) fn parse(text: &str) -> Result<Secrets, (usize, String)> {
    let disk: StoredSecrets = parse_toml(text)?;
    Ok(Secrets {
        authority: CertificateAuthority {
            cert_pem: disk.authority_certificate,
            key_pem: Secret::new(disk.authority_key),
        },
        values: wrap_values(disk.values),
        external: BTreeMap::new(),
        held: BTreeMap::new(),
        previous: disk
            .previous
            .into_iter()
            .map(|(k, list)| (k, list.into_iter().map(Secret::new).collect()))
            .collect(),
        ca_rotation: disk.succession.map(|other| CaRotation {
            stage: other.stage,
            other: CertificateAuthority { cert_pem: other.certificate, key_pem: Secret::new(other.key) },
        }),
        generations: disk.generations,
        recovered: disk.recovered,
        provisional: disk.provisional,
    })
}

pub(super) fn serialize_secrets(secrets: &Secrets) -> std::io::Result<Secret> {
    let disk = StoredSecrets {
        version: VERSION,
        authority_certificate: secrets.authority.cert_pem.clone(),
        authority_key: secrets.authority.key_pem.expose().to_owned(),
        generations: secrets.generations.clone(),
        recovered: secrets.recovered,
        provisional: secrets.provisional,
        values: expose_values(secrets),
        previous: secrets
            .previous
            .iter()
            .map(|(k, list)| (k.clone(), list.iter().map(|v| v.expose().to_owned()).collect()))
            .collect(),
        succession: secrets.ca_rotation.as_ref().map(|succession| StoredCaRotation {
            stage: succession.stage,
            certificate: succession.other.cert_pem.clone(),
            key: succession.other.key_pem.expose().to_owned(),
        }),
    };
    let body = toml::to_string(&disk).map_err(std::io::Error::other)?;
    Ok(Secret::new(format!("{FILE_HEADER}{body}")))
}
