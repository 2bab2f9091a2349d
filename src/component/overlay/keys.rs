//! The key pair of each node in the mesh.
//!
//! All keys are derived from one secret, which no node receives. A new node therefore needs no new secret,
//! and a compromised node reveals only its own key.

use curve25519_dalek::MontgomeryPoint;
use curve25519_dalek::scalar::clamp_integer;
use data_encoding::BASE64;

use crate::secrets::scram::hmac;

fn derive(seed: &str, node: &str) -> [u8; 32] {
    clamp_integer(hmac(seed.as_bytes(), format!("wireguard {node}").as_bytes()))
}

pub(crate) fn private_key(seed: &str, node: &str) -> String {
    BASE64.encode(&derive(seed, node))
}

pub(crate) fn public_key(seed: &str, node: &str) -> String {
    BASE64.encode(MontgomeryPoint::mul_base_clamped(derive(seed, node)).as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected keys come from Python's `hmac` and from `wg pubkey`. A change would replace the keys of
    /// every cluster.
    #[test]
    fn keys_are_stable_and_differ_by_node() {
        assert_eq!(private_key("seed", "node1"), "ULV/nlMG17OAiZC8qlFaFiqXLI0sLuvxyhD+BEaLVnQ=");
        assert_eq!(public_key("seed", "node1"), "T8VvRSXQhl08F5CBxbuKihrfiHi8f7NacFCAkKEGDR4=");
        assert_ne!(private_key("seed", "node1"), private_key("seed", "node2"));
    }
}
