//! The names of the images that hacluster builds from an application's source.

use std::path::Path;

use serde_json::Value as Json;

/// The start of the name of every built image. Docker never sends such a name to a public registry.
pub(crate) const BUILT_IMAGE_PREFIX: &str = "localhost/hacluster/";
/// The tag of an image whose source has not been read.
const UNKNOWN_TAG: &str = "unknown";

/// Returns the image that is built from `directory`. Applications with the same source share it.
pub(crate) fn built_image(directory: &str, tag: &str) -> String {
    let name = Path::new(directory).file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    let words: Vec<&str> =
        name.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
    let name = if words.is_empty() { "app".to_owned() } else { words.join("-") };
    format!("{BUILT_IMAGE_PREFIX}{name}:{tag}")
}

/// Gives a provisional `image` to each application that has only `build`.
pub(crate) fn add_provisional_images(apps: Option<&mut Json>) {
    for app in apps.and_then(Json::as_array_mut).into_iter().flatten() {
        if let (Some(directory), Some(Json::Null)) = (app["build"].as_str(), app.get("image")) {
            app["image"] = built_image(directory, UNKNOWN_TAG).into();
        }
    }
}
