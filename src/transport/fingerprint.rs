//! Describes host keys for the user by type, fingerprint and file.

use russh::keys::ssh_key::HashAlg;
use russh::keys::ssh_key::public::KeyData;
use russh::keys::{Algorithm, PublicKey};

/// Returns the fingerprint in the form `SHA256:…`, as `ssh-keygen -l` prints it.
pub(super) fn fingerprint(key: &KeyData) -> String {
    key.fingerprint(HashAlg::Sha256).to_string()
}

/// Returns the key's type followed by its fingerprint.
pub(super) fn describe_key(key: &PublicKey) -> String {
    format!("{} {}", key.algorithm().as_str(), fingerprint(key.key_data()))
}

/// Returns the standard path of the public host key file for the key's type.
pub(super) fn key_file(key: &PublicKey) -> String {
    let kind = match key.algorithm() {
        Algorithm::Rsa { .. } => "rsa",
        Algorithm::Ecdsa { .. } => "ecdsa",
        _ => "ed25519",
    };
    format!("/etc/ssh/ssh_host_{kind}_key.pub")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_file_path_depends_on_the_key_type() {
        let keys = [
            (
                "ecdsa",
                "AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBM7SXPERgk8gMhMQ39Vopjzx64fRsBoTnJX/qN/R1Me23PRqHU12K3vfGxfMPiCbcU4LLcjUzz7J1dc3jWKZ+PM=",
            ),
            (
                "rsa",
                "AAAAB3NzaC1yc2EAAAADAQABAAABAQC+76ctSflcuw2ILDfVf7x7BtX199hu8qspY2XR2QyL3E4PHsiZAZEogdS6mklc0ISE/wZVRvm98ic6QPYVIZTuo5Q3uKQAqH527j+OGc43PA3U/trXpuP1DcqD5kCsYn1NmZd6UpRhpgYqIiDlPcOlDrCh9NxYDsY1MfvuxxtxYAoG3yXT7mCSLI6QLyuLM/6/IZKWdEpxtXbeOqioEDV1h0YZq2hkhd7fKQLjIuO7s1gq6pOB6rzRhfj2DrSYw1/vf2I5k+f1jcivnpv1r3nQiGGDMVWURAVPFOIj8TDSPoqt2d2GnI2I6kLAxP+EaLA4hFXknfGdAq90yLNRHfRh",
            ),
            ("ed25519", "AAAAC3NzaC1lZDI1NTE5AAAAIGtOvNZjR37kc38V9xQ7kks1667SDpmu0h2uyQoobnxs"),
        ];
        for (kind, key) in keys {
            let key = russh::keys::parse_public_key_base64(key).unwrap();
            assert_eq!(key_file(&key), format!("/etc/ssh/ssh_host_{kind}_key.pub"));
        }
    }
}
