//! The digests of the container images that hacluster deploys by default.

use serde_json::{Value, json};

use crate::inventory::tables::Tables;

const TRAEFIK: &str = "docker.io/library/traefik";
const CLOUDFLARED: &str = "docker.io/cloudflare/cloudflared";

/// The repository, the tag and the digest of the multi-platform index of each pinned image.
const PINNED: [(&str, &str, &str); 2] = [
    (TRAEFIK, "v3.7.15", "sha256:0f6150202bc1fed72a7bd2107460eaa510e5b8a905f3fdb5b84f2c8619c33368"),
    (CLOUDFLARED, "2026.8.2", "sha256:0aa26e284f05e6c77ae375b8c9c11d9eb6a448fb7bcd8d40f31cb6176189eb38"),
];

/// Returns `REPOSITORY@DIGEST` if `image` is the `REPOSITORY:TAG` of a pinned image.
pub(crate) fn digest_reference(image: &str) -> Option<String> {
    let (repository, tag) = image.rsplit_once(':')?;
    Some(format!("{repository}@{}", digest(repository, tag)?))
}

/// Returns whether `image` is the `REPOSITORY@DIGEST` of a pinned image.
pub(crate) fn is_digest_reference(image: &str) -> bool {
    PINNED.iter().any(|(repository, _, digest)| image.split_once('@') == Some((repository, digest)))
}

/// Returns the digests by which pods refer to the images, or null for an image that they refer to
/// by tag. An air-gapped cluster uses tags, because the archives of the bundle do not keep digests.
pub(crate) fn image_digests(tables: &Tables) -> Value {
    let is_pinned = tables.k3s.pin_images && !tables.k3s.airgap;
    json!({
        "traefik": digest(TRAEFIK, &tables.ingress.version).filter(|_| is_pinned),
        "cloudflared": digest(CLOUDFLARED, &tables.cloudflare.version).filter(|_| is_pinned),
    })
}

fn digest(repository: &str, tag: &str) -> Option<&'static str> {
    PINNED.iter().find(|pinned| (pinned.0, pinned.1) == (repository, tag)).map(|pinned| pinned.2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_pinned_tag_has_a_digest_reference() {
        let pinned = digest_reference("docker.io/library/traefik:v3.7.15").unwrap();
        assert!(pinned.starts_with("docker.io/library/traefik@sha256:") && is_digest_reference(&pinned));
        assert_eq!(digest_reference("docker.io/library/traefik:v3.7.14"), None);
        assert!(!is_digest_reference("docker.io/library/traefik@sha256:00"));
    }
}
