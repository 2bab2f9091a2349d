//! The configuration files of applications. They are read with the inventory, because they can refer to secrets.

use std::path::Path;

use serde_json::Value as Json;

use crate::base::plain_file;
use crate::inventory::key::join_path;

/// Half of the size of a Kubernetes Secret.
const MAX_BYTES: u64 = 512 << 10;

/// An entry of `files`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AppFile {
    pub(crate) app: String,
    /// The inventory key, such as `app[0].files./etc/shop.yaml`.
    pub(crate) key: String,
    /// The path in the container.
    pub(crate) target: String,
    /// The path from the inventory's directory, unless the content is a secret.
    pub(crate) source: Option<String>,
    /// The content with its references, or the reason why it cannot be read.
    pub(crate) text: Result<String, String>,
}

impl AppFile {
    /// Reads the entries of `files`, which is the value at `key` in the table of `app`.
    pub(crate) fn read_all(inventory: &Path, app: &str, key: &str, files: &Json) -> Vec<Self> {
        let read = |source: &str| {
            let bytes = plain_file::read_limited(&inventory.with_file_name(source), MAX_BYTES)
                .map_err(|error| error.to_string())?;
            String::from_utf8(bytes)
                .ok()
                .filter(|text| !text.contains('\0'))
                .ok_or_else(|| "it is not UTF-8 text".to_owned())
        };
        let entry = |(target, value): (&String, &Json)| {
            let value = value.as_str()?;
            let source = (!value.starts_with("secret://")).then(|| value.trim_start_matches("./").to_owned());
            Some(Self {
                app: app.to_owned(),
                key: join_path(key, target),
                target: target.clone(),
                text: source.as_deref().map_or_else(|| Ok(value.to_owned()), read),
                source,
            })
        };
        files.as_object().into_iter().flatten().filter_map(entry).collect()
    }

    /// Returns the content with its references, which is empty if it cannot be read.
    pub(crate) fn template(&self) -> &str {
        self.text.as_deref().unwrap_or_default()
    }
}
