//! Certificates that are written into the inventory in PEM format.

use serde::Serialize;

use super::invalid::InvalidValue;
use super::{Value, read_text};
use crate::inventory::reader::{Node, Reader};
use crate::secrets::pki::split_bundle;

/// One or more X.509 certificates in PEM format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Certificates(String);

impl Certificates {
    fn parse(text: &str) -> Result<Self, InvalidValue> {
        // OpenSSL and Go ignore an indented certificate.
        let text = text.lines().map(str::trim).collect::<Vec<_>>().join("\n");
        let certificates = split_bundle(&text);
        if certificates.is_empty() || certificates.len() != text.matches("-----BEGIN").count() {
            return Err(InvalidValue::new("HAC-E175", "must contain only valid certificates in PEM format")
                .help("paste the CA certificate between triple quotes, with its BEGIN and END lines"));
        }
        Ok(Self(certificates.concat().trim_end().to_owned()))
    }
}

impl Value for Certificates {
    const EXPECTS: &'static str = "a PEM certificate in quotes";

    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        read_text(value, path, reader, Self::parse)
    }

    fn placeholder() -> Self {
        Self(String::new())
    }
}
