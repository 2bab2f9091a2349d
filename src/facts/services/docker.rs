//! The images of a Docker node, which the probe reads from Docker's socket.

use serde::{Deserialize, Deserializer};

use crate::facts::task::Task;

const SOCKET: &str = "/run/docker.sock";

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct DockerImage {
    pub id: String,
    #[serde(deserialize_with = "list_or_null")]
    repo_tags: Vec<String>,
    #[serde(deserialize_with = "list_or_null")]
    repo_digests: Vec<String>,
}

fn list_or_null<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

/// Returns the name under which Docker lists an image.
pub(crate) fn short_name(image: &str) -> &str {
    let image = image.strip_prefix("docker.io/").unwrap_or(image);
    image.strip_prefix("library/").filter(|name| !name.contains('/')).unwrap_or(image)
}

impl DockerImage {
    pub(crate) fn has_tag(&self, image: &str) -> bool {
        self.repo_tags.iter().any(|tag| tag == short_name(image))
    }

    /// Returns the digests that this build has in the repository of `image`, which must have a tag.
    pub(crate) fn digests(&self, image: &str) -> impl Iterator<Item = &str> {
        let repository = short_name(image).rsplit_once(':').map(|(repository, _)| repository);
        let all = self.repo_digests.iter().filter_map(|name| name.split_once('@'));
        all.filter(move |(own, _)| Some(*own) == repository).map(|(_, digest)| digest)
    }

    /// Returns the name and a digest for each tag.
    pub(crate) fn tagged_digests(&self) -> impl Iterator<Item = (&str, &str)> {
        self.repo_tags.iter().filter_map(|tag| Some((tag.as_str(), self.digests(tag).next()?)))
    }
}

pub(crate) fn probe_task() -> Task {
    Task::call("print_response", [SOCKET, "/images/json"])
}

/// Returns the task that succeeds if Docker has the image.
pub(crate) fn has_image_task(image: &str) -> Task {
    Task::call("print_response", [SOCKET, &format!("/images/{image}/json")])
}

pub(crate) fn has_image_command(image: &str) -> String {
    crate::base::shell::words(["docker", "image", "inspect", "--", image]) + " >/dev/null"
}

/// Parses the list of images. A node on which Docker does not run has none.
pub(crate) fn parse_images(body: &str) -> Vec<DockerImage> {
    serde_json::from_str(body).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_digest_belongs_to_the_repository_of_its_tag() {
        let images = parse_images(
            r#"[{"Id": "a", "RepoTags": null, "RepoDigests": null},
                {"Id": "b", "RepoTags": ["nginx:1", "a:5000/web:2"], "RepoDigests": ["a:5000/web@sha256:2", "nginx@sha256:1"]}]"#,
        );
        assert!(images[1].has_tag("docker.io/library/nginx:1") && !images[1].has_tag("nginx:2"));
        let digests: Vec<_> = images.iter().flat_map(DockerImage::tagged_digests).collect();
        assert_eq!(digests, [("nginx:1", "sha256:1"), ("a:5000/web:2", "sha256:2")]);
    }
}
