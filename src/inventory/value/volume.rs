//! The source of a container's volume: a name, a directory of the node or an NFS export, optionally with `:ro`.

use std::path::Path;

use serde::Serialize;

use super::characters::{check_characters, quoted};
use super::invalid::InvalidValue;
use super::{Value, read_text};
use crate::inventory::reader::{Node, Reader};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum VolumeKind {
    Named,
    Directory,
    Export,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(crate) struct Volume<'t> {
    pub(crate) kind: VolumeKind,
    pub(crate) source: &'t str,
    pub(crate) is_read_only: bool,
}

impl<'t> Volume<'t> {
    pub(crate) fn parse(text: &'t str) -> Self {
        let read_only = text.strip_suffix(":ro");
        let source = read_only.or_else(|| text.strip_suffix(":rw")).unwrap_or(text);
        let kind = match source {
            _ if source.starts_with('/') => VolumeKind::Directory,
            _ if source.matches(":/").count() == 1 => VolumeKind::Export,
            _ => VolumeKind::Named,
        };
        Self { kind, source, is_read_only: read_only.is_some() }
    }

    fn is_valid(&self) -> bool {
        let is_name = self.source.starts_with(|c: char| c.is_ascii_alphanumeric())
            && self.source.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
        match self.kind {
            VolumeKind::Named => is_name,
            VolumeKind::Directory => !self.source.contains(":/"),
            VolumeKind::Export => !self.source.contains("://"),
        }
    }
}

/// Mounts of these paths hold no data of a container. `hacluster-compose` has the same list.
const SYSTEM_PATHS: &str = "/dev /proc /run /sys /tmp /var/run /lib/modules \
    /var/lib/docker/containers /var/lib/docker/volumes \
    /etc/localtime /etc/timezone /etc/hosts /etc/resolv.conf /etc/machine-id";

/// Returns whether a writable mount of `path` is known to need no backup.
pub(crate) fn is_system_path(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "sock")
        || path == Path::new("/var/lib/docker")
        || SYSTEM_PATHS.split(' ').any(|outer| path.starts_with(outer))
}

/// The text of a valid [`Volume`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub(crate) struct VolumeText(String);

impl Value for VolumeText {
    const EXPECTS: &'static str = "a volume in quotes, such as \"uploads\"";

    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        read_text(value, path, reader, |text| {
            check_characters(text)?;
            let is_option = |word| ["ro", "rw", "z", "Z", "cached", "delegated", "nocopy"].contains(&word);
            if let Some((source, options)) = Volume::parse(text).source.rsplit_once(':')
                && options.split(',').all(is_option)
            {
                let kept = if options.split(',').any(|word| word == "ro") { ":ro" } else { "" };
                let message = format!("is {}, but the only option of a volume is :ro", quoted(text));
                return Err(InvalidValue::new("HAC-E030", message).correct(&format!("{source}{kept}")));
            }
            if Volume::parse(text).source.split('/').any(|part| part == "..") {
                let message = format!("is {}, but the path of a volume cannot contain ..", quoted(text));
                return Err(InvalidValue::new("HAC-E030", message).help("write the direct path"));
            }
            if Volume::parse(text).is_valid() {
                return Ok(Self(text.to_owned()));
            }
            let message = format!("is {}, which is not a volume", quoted(text));
            Err(InvalidValue::new("HAC-E030", message).help(
                "use a name such as \"uploads\", a directory such as \"/srv/uploads\", or an NFS export such as \"nas:/mnt/uploads\"; a configuration file belongs in `files`",
            ))
        })
    }

    fn placeholder() -> Self {
        Self(String::new())
    }
}
