//! Creates the cluster's CA, issues leaf certificates and parses PEM certificates.

use std::net::IpAddr;
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, date_time_ymd,
};
use sha2::{Digest, Sha256};
use x509_parser::oid_registry::OID_SIG_ED25519;
use x509_parser::pem::Pem;
use x509_parser::prelude::{FromDer, GeneralName, ParsedExtension, X509Certificate};

use crate::secrets::secret::Secret;

/// The validity of the CA: twenty years, so that it outlives the machines and their certificates.
const CA_VALIDITY_DAYS: u64 = 7300;
/// How far certificates are backdated, because the clock of a new machine may be behind.
const BACKDATE: Duration = Duration::from_hours(1);
const SECONDS_PER_DAY: u64 = 86_400;
/// The number of bytes of a key identifier that are displayed.
const SHORT_KEY_ID_BYTES: usize = 4;

#[derive(Debug, thiserror::Error)]
pub enum PkiError {
    #[error("cannot use the CA in the secrets file: {0}")]
    Authority(rcgen::Error),
    #[error("cannot issue a certificate: {0}")]
    Leaf(rcgen::Error),
}

/// The cluster's CA. Its private key is never sent to a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateAuthority {
    pub cert_pem: String,
    pub key_pem: Secret,
}

/// The parameters of a leaf certificate to issue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeafSpec {
    /// The common name, if any. It is optional because etcd's gateway treats a common name as a
    /// user name.
    pub common_name: Option<String>,
    /// The subject alternative names: DNS names and IP addresses.
    pub names: Vec<String>,
    /// The extended key usages: `server`, `client` or both.
    pub usages: Vec<String>,
    pub days: u64,
}

/// The attributes of a parsed certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateInfo {
    pub common_name: Option<String>,
    /// The subject alternative names, sorted, in the format of [`LeafSpec::names`].
    pub names: Vec<String>,
    pub usages: Vec<String>,
    /// The expiry time, in seconds since the Unix epoch.
    pub not_after: u64,
    /// The SHA-256 hash of the DER-encoded public key, in lower-case hexadecimal.
    pub public_key: String,
    /// The key identifier of the CA that the certificate claims as its issuer, in the format of
    /// [`CertificateAuthority::id`].
    pub ca_id: Option<String>,
    der: Vec<u8>,
}

impl CertificateInfo {
    /// Returns whether the certificate is valid for `host`, by name or through a wildcard.
    pub fn covers(&self, host: &str) -> bool {
        let wildcard = host.split_once('.').map(|(_, domain)| format!("*.{domain}"));
        let candidates = || wildcard.as_deref().into_iter().chain([host]);
        self.names.iter().any(|name| candidates().any(|other| name.eq_ignore_ascii_case(other)))
    }

    /// Returns whether `key_pem` is the certificate's private key, or `None` if it is not a supported
    /// key in PKCS #8 format.
    pub fn matches_key(&self, key_pem: &str) -> Option<bool> {
        let key = KeyPair::from_pem(key_pem).ok()?;
        Some(*self.x509()?.public_key().subject_public_key.data == *key.public_key_raw())
    }

    /// Returns whether the signature algorithm names a hash function, which TLS channel binding requires.
    pub fn supports_channel_binding(&self) -> bool {
        self.x509().is_some_and(|cert| cert.signature_algorithm.algorithm != OID_SIG_ED25519)
    }

    fn is_root(&self) -> bool {
        self.x509().is_some_and(|cert| cert.subject() == cert.issuer())
    }

    fn is_signed_by(&self, issuer: &Self) -> bool {
        self.x509()
            .zip(issuer.x509())
            .is_some_and(|(cert, issuer)| cert.verify_signature(Some(issuer.public_key())).is_ok())
    }

    fn x509(&self) -> Option<X509Certificate<'_>> {
        X509Certificate::from_der(&self.der).ok().map(|(_, cert)| cert)
    }
}

/// Returns whether the signatures of the PEM certificates in `chain`, leaf first, lead to a root
/// certificate in `trusted`. Validity periods and constraints are not checked.
pub fn chains_to_root(chain: &str, trusted: &str) -> bool {
    let parse = |bundle| -> Vec<CertificateInfo> {
        split_bundle(bundle).iter().filter_map(|pem| parse_certificate(pem)).collect()
    };
    let (chain, trusted) = (parse(chain), parse(trusted));
    let issuer =
        |cert: &&CertificateInfo| trusted.iter().chain(&chain).find(|other| cert.is_signed_by(other));
    let mut path = std::iter::successors(chain.first(), issuer).take(chain.len() + trusted.len());
    path.any(|cert| cert.is_root() && trusted.contains(cert))
}

fn base_params(now: u64, days: u64, common_name: Option<&str>) -> CertificateParams {
    let mut params = CertificateParams::default();
    let start = date_time_ymd(1970, 1, 1) + Duration::from_secs(now);
    params.not_before = start - BACKDATE;
    params.not_after = start + Duration::from_secs(days * SECONDS_PER_DAY);
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::OrganizationName, "hacluster");
    if let Some(name) = common_name {
        params.distinguished_name.push(DnType::CommonName, name);
    }
    params
}

/// The nodes' checks make several handshakes a second, and OpenSSL is far slower with rcgen's default, P-384.
fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
}

impl CertificateAuthority {
    /// Generates a CA for the cluster `name`. `now` is in seconds since the Unix epoch.
    pub fn generate(name: &str, now: u64) -> Result<Self, PkiError> {
        let key = new_key().map_err(PkiError::Authority)?;
        let mut params = base_params(now, CA_VALIDITY_DAYS, Some(&format!("{name} cluster authority")));
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let cert = params.self_signed(&key).map_err(PkiError::Authority)?;
        Ok(Self { cert_pem: cert.pem(), key_pem: Secret::new(key.serialize_pem()) })
    }

    /// Issues a leaf certificate and returns the certificate and its private key as PEM.
    pub fn issue(&self, leaf: &LeafSpec, now: u64) -> Result<(String, Secret), PkiError> {
        let key = KeyPair::from_pem(self.key_pem.expose()).map_err(PkiError::Authority)?;
        let issuer = Issuer::from_ca_cert_pem(&self.cert_pem, key).map_err(PkiError::Authority)?;
        let mut params = base_params(now, leaf.days, leaf.common_name.as_deref());
        let names = CertificateParams::new(leaf.names.clone()).map_err(PkiError::Leaf)?;
        params.subject_alt_names = names.subject_alt_names;
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = leaf.usages.iter().filter_map(|u| parse_key_usage(u)).collect();
        let key = new_key().map_err(PkiError::Leaf)?;
        let cert = params.signed_by(&key, &issuer).map_err(PkiError::Leaf)?;
        Ok((cert.pem(), Secret::new(key.serialize_pem())))
    }

    /// Returns the start of the CA's key identifier in hexadecimal, which distinguishes the CAs of
    /// one cluster.
    pub fn id(&self) -> Option<String> {
        let (_, pem) = x509_parser::pem::parse_x509_pem(self.cert_pem.as_bytes()).ok()?;
        let cert = pem.parse_x509().ok()?;
        cert.iter_extensions().find_map(|extension| match extension.parsed_extension() {
            ParsedExtension::SubjectKeyIdentifier(key) => Some(short_key_id(key.0)),
            _ => None,
        })
    }

    /// Returns whether this CA signed `leaf`. A CA that was recovered from the hosts without its
    /// key may consist of several certificates.
    pub fn has_signed(&self, leaf: &CertificateInfo) -> bool {
        let Ok((_, leaf)) = X509Certificate::from_der(&leaf.der) else { return false };
        let mut ca_pems = Pem::iter_from_buffer(self.cert_pem.as_bytes()).map_while(Result::ok);
        ca_pems.any(|pem| {
            pem.parse_x509().is_ok_and(|own| leaf.verify_signature(Some(own.public_key())).is_ok())
        })
    }
}

/// Returns the valid certificates of a PEM bundle, each with a final newline.
pub fn split_bundle(bundle: &str) -> Vec<String> {
    let blocks = bundle.split_inclusive("-----END CERTIFICATE-----");
    let blocks = blocks.filter_map(|block| block.get(block.find("-----BEGIN CERTIFICATE-----")?..));
    blocks.map(|pem| format!("{pem}\n")).filter(|pem| parse_certificate(pem).is_some()).collect()
}

fn short_key_id(identifier: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(&identifier[..identifier.len().min(SHORT_KEY_ID_BYTES)])
}

fn parse_key_usage(name: &str) -> Option<ExtendedKeyUsagePurpose> {
    match name {
        "server" => Some(ExtendedKeyUsagePurpose::ServerAuth),
        "client" => Some(ExtendedKeyUsagePurpose::ClientAuth),
        _ => None,
    }
}

/// Parses a PEM certificate, or returns `None` if the text is not a valid certificate.
pub fn parse_certificate(pem: &str) -> Option<CertificateInfo> {
    let (_, pem) = x509_parser::pem::parse_x509_pem(pem.as_bytes()).ok()?;
    let cert = pem.parse_x509().ok()?;
    let mut names: Vec<String> = match cert.subject_alternative_name().ok()? {
        Some(extension) => extension.value.general_names.iter().filter_map(format_alt_name).collect(),
        None => Vec::new(),
    };
    names.sort();
    let mut usages = Vec::new();
    if let Some(extension) = cert.extended_key_usage().ok()? {
        if extension.value.client_auth {
            usages.push("client".to_owned());
        }
        if extension.value.server_auth {
            usages.push("server".to_owned());
        }
    }
    let ca_id = cert.iter_extensions().find_map(|extension| match extension.parsed_extension() {
        ParsedExtension::AuthorityKeyIdentifier(key) => {
            key.key_identifier.as_ref().map(|key| short_key_id(key.0))
        }
        _ => None,
    });
    let common_name =
        cert.subject().iter_common_name().next().and_then(|n| n.as_str().ok()).map(str::to_owned);
    Some(CertificateInfo {
        common_name,
        names,
        usages,
        not_after: cert.validity().not_after.timestamp().max(0).cast_unsigned(),
        public_key: data_encoding::HEXLOWER.encode(&Sha256::digest(cert.public_key().raw)),
        ca_id,
        der: pem.contents.clone(),
    })
}

fn format_alt_name(name: &GeneralName<'_>) -> Option<String> {
    match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        GeneralName::IPAddress(bytes) => match <[u8; 4]>::try_from(*bytes) {
            Ok(four) => Some(IpAddr::from(four).to_string()),
            Err(_) => <[u8; 16]>::try_from(*bytes).ok().map(|six| IpAddr::from(six).to_string()),
        },
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_790_000_000;

    fn leaf() -> LeafSpec {
        LeafSpec {
            common_name: None,
            names: vec!["node1".into(), "192.168.15.101".into(), "127.0.0.1".into()],
            usages: vec!["client".into(), "server".into()],
            days: 825,
        }
    }

    #[test]
    fn leaf_matches_its_spec_and_chains_to_its_ca() {
        let ours = CertificateAuthority::generate("cold", NOW).unwrap();
        let other = CertificateAuthority::generate("cold", NOW).unwrap();
        let (pem, key) = ours.issue(&leaf(), NOW).unwrap();
        let found = parse_certificate(&pem).unwrap();
        assert_eq!(found.names, ["127.0.0.1", "192.168.15.101", "node1"]);
        assert_eq!(found.usages, ["client", "server"]);
        assert_eq!(found.common_name, None);
        assert_eq!(found.not_after, NOW + 825 * SECONDS_PER_DAY);
        assert!(ours.has_signed(&found));
        assert!(!other.has_signed(&found));
        assert!(found.ca_id.is_some() && found.ca_id == ours.id() && ours.id() != other.id());
        assert!(key.expose().contains("PRIVATE KEY"));
    }

    #[test]
    fn invalid_pem_is_not_parsed() {
        assert_eq!(parse_certificate("hello"), None);
        assert_eq!(parse_certificate("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"), None);
    }
}
