//! Issues the certificates that resource cases expect to find on their hosts.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use hacluster::secrets::pki::{CertificateAuthority, LeafSpec};
use serde::Deserialize;
use toml::{Table, Value};

use super::NOW;

pub(super) static CLUSTER_CA: LazyLock<CertificateAuthority> =
    LazyLock::new(|| CertificateAuthority::generate("cold", NOW).unwrap());
static FOREIGN_CA: LazyLock<CertificateAuthority> =
    LazyLock::new(|| CertificateAuthority::generate("other", NOW).unwrap());

/// The description of a certificate on the host, which is issued when the case runs.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct LeafFixture {
    key: String,
    names: Vec<String>,
    usages: Vec<String>,
    common_name: Option<String>,
    /// The remaining validity in days.
    days: u64,
    #[serde(default)]
    foreign: bool,
    #[serde(default)]
    wrong_key: bool,
}

/// Issues the certificates of a case and adds them to its `contents` and `public_keys` sections.
pub(super) fn add_certificates(certificates: &BTreeMap<String, LeafFixture>, facts: &mut Table) {
    for (path, leaf) in certificates {
        let spec = LeafSpec {
            common_name: leaf.common_name.clone(),
            names: leaf.names.clone(),
            usages: leaf.usages.clone(),
            days: leaf.days,
        };
        let ca = if leaf.foreign { &FOREIGN_CA } else { &CLUSTER_CA };
        let (pem, _) = ca.issue(&spec, NOW).unwrap();
        let (_, block) = x509_parser::pem::parse_x509_pem(pem.as_bytes()).unwrap();
        let own_key = data_encoding::HEXLOWER.encode(block.parse_x509().unwrap().public_key().raw);
        let public_key = if leaf.wrong_key { "00".to_owned() } else { own_key };
        for (section, key, text) in [("contents", path, pem), ("public_keys", &leaf.key, public_key)] {
            let items = facts.entry(section).or_insert_with(|| Value::Table(Table::new()));
            if let Some(items) = items.as_table_mut() {
                items.entry(key.as_str()).or_insert(Value::from(text));
            }
        }
    }
}
