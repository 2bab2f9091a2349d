//! Creates TLS server certificates for tests, each signed by its own new CA.

use std::path::{Path, PathBuf};

use crate::command::{Result, TimedCommand};
use crate::lab::seconds;

const ISSUE_SCRIPT: &str = r#"set -e
new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30"
$new -subj "/CN=authority of $0" -keyout "$0-ca.key" -out "$0-ca.crt"
$new -subj "/CN=$0" -keyout "$0.key" -out "$0.crt" -CA "$0-ca.crt" -CAkey "$0-ca.key" -addext "subjectAltName=$1" \
    -addext basicConstraints=CA:FALSE"#;

/// The paths of a server certificate, its private key and its CA certificate.
#[derive(Debug)]
pub struct TestCertificate {
    pub certificate: PathBuf,
    pub key: PathBuf,
    pub ca_file: PathBuf,
}

impl TestCertificate {
    /// Creates the files in `dir`, with names that start with `name`. `alt_name` is the subject
    /// alternative name, such as `DNS:app.example.org` or `IP:192.0.2.1`.
    pub fn new(dir: &Path, name: &str, alt_name: &str) -> Result<Self> {
        TimedCommand::new(seconds(20), ["sh", "-c", ISSUE_SCRIPT, name, alt_name]).dir(dir).run()?.ok()?;
        let file = |suffix: &str| dir.join(format!("{name}{suffix}"));
        Ok(Self { certificate: file(".crt"), key: file(".key"), ca_file: file("-ca.crt") })
    }
}
