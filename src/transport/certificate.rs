//! Validates SSH host certificates and user certificates.

use russh::keys::ssh_key::certificate::CertType;
use russh::keys::ssh_key::public::KeyData;
use russh::keys::{Algorithm, Certificate, HashAlg, PublicKey};

use super::fingerprint::fingerprint;
use super::host_pattern;

/// Checks that `presented` is a certificate for `host`, signed by one of the CAs in `authorities`
/// and valid at Unix time `now`.
///
/// The error text completes a sentence that begins with "its certificate".
pub(super) fn verify_host_certificate(
    presented: &Certificate,
    host: &str,
    authorities: &[&PublicKey],
    now: u64,
) -> Result<(), String> {
    let signer = fingerprint(presented.signature_key());
    if !authorities.iter().any(|authority| authority.key_data() == presented.signature_key()) {
        return Err(format!("is signed by {signer}, which is not a trusted CA for this host"));
    }
    let is_weak = matches!(presented.signature().algorithm(), Algorithm::Rsa { hash: None } | Algorithm::Dsa);
    if is_weak || !has_valid_signature(presented) {
        return Err("has an invalid or SHA-1 signature".to_owned());
    }
    if presented.cert_type() != CertType::Host {
        return Err("is a user certificate, not a host certificate".to_owned());
    }
    if let Some((option, _)) = presented.critical_options().iter().next() {
        return Err(format!("has the critical option {option}, which host certificates must not have"));
    }
    let names = presented.valid_principals();
    if !names.iter().any(|name| host_pattern::matches(name, host)) {
        let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        return Err(format!(
            "is not valid for {host} (principals: {names}); sign it with `ssh-keygen -s CA_KEY -I {host} -h -n {host} HOST_KEY.pub`"
        ));
    }
    check_validity_period(presented, now)
}

/// Checks that `certificate` is a user certificate for `key` that is valid at Unix time `now`.
///
/// The error text completes a sentence that begins with "its certificate".
pub(super) fn verify_user_certificate(
    certificate: &Certificate,
    key: &KeyData,
    now: u64,
) -> Result<(), String> {
    if certificate.public_key() != key {
        return Err("belongs to another key".to_owned());
    }
    if certificate.cert_type() != CertType::User {
        return Err("is a host certificate, not a user certificate".to_owned());
    }
    check_validity_period(certificate, now)
}

fn check_validity_period(certificate: &Certificate, now: u64) -> Result<(), String> {
    if now < certificate.valid_after() {
        return Err(format!("is not valid before {}", format_time(certificate.valid_after())));
    }
    if now >= certificate.valid_before() {
        return Err(format!("expired on {}", format_time(certificate.valid_before())));
    }
    Ok(())
}

/// Returns whether the certificate's signature is valid. The certificate is validated at its own
/// start time and against the CA that it names, so that only the signature can fail.
fn has_valid_signature(certificate: &Certificate) -> bool {
    let signer = certificate.signature_key().fingerprint(HashAlg::Sha256);
    certificate.validate_at(certificate.valid_after(), [&signer]).is_ok()
}

fn format_time(seconds: u64) -> String {
    let time = i64::try_from(seconds).ok().and_then(|s| jiff::Timestamp::from_second(s).ok());
    time.map_or_else(|| "a distant date".to_owned(), |time| time.strftime("%Y-%m-%d %H:%M UTC").to_string())
}

#[cfg(test)]
#[path = "certificate_tests.rs"]
mod tests;
