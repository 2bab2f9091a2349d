//! Creates TLS server certificates for tests, each signed by its own new CA.

use std::path::{Path, PathBuf};

use crate::command::{Call, Result};
use crate::lab::seconds;

const SIGN: &str = r#"set -e
new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30"
$new -subj "/CN=authority of $0" -keyout "$0-ca.key" -out "$0-ca.crt"
$new -subj "/CN=$0" -keyout "$0.key" -out "$0.crt" -CA "$0-ca.crt" -CAkey "$0-ca.key" -addext "subjectAltName=$1""#;

/// The paths of a server certificate, its private key and its CA certificate.
#[derive(Debug)]
pub struct Signed {
    pub certificate: PathBuf,
    pub key: PathBuf,
    pub authority: PathBuf,
}

impl Signed {
    /// Creates the files in `dir`, with names that start with `name`. `alt_name` is the subject
    /// alternative name, such as `DNS:app.example.org` or `IP:192.0.2.1`.
    pub fn new(folder: &Path, name: &str, good_for: &str) -> Result<Self> {
        Call::new(seconds(20), ["sh", "-c", SIGN, name, good_for]).dir(folder).run()?.ok()?;
        let file = |end: &str| folder.join(format!("{name}{end}"));
        Ok(Self { certificate: file(".crt"), key: file(".key"), authority: file("-ca.crt") })
    }
}
