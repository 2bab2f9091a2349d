//! The parts of a Compose service that concern its node: ports, mounts and files, in the short and the long syntax.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::path::{Component, Path, PathBuf};

use super::interpolation::SECRET;
use super::keys::check_service_key;
use super::problems::invalid;
use crate::base::problem::Problem;
use crate::base::span::SourceLocation;
use crate::playbook::yaml::{Merge, Node, Value};

/// A path that a Compose file names.
#[derive(Debug, Clone)]
pub(super) struct Reference {
    /// The absolute path on the node.
    pub(super) path: PathBuf,
    /// The path after interpolation.
    pub(super) written: String,
    pub(super) at: SourceLocation,
    pub(super) is_required: bool,
    pub(super) is_env_file: bool,
}

impl Reference {
    /// Resolves `written` in `directory`. The units have no `HOME`, so `~` is an ordinary name.
    pub(super) fn new(directory: &Path, written: &str, at: &SourceLocation) -> Self {
        let mut path = PathBuf::new();
        for component in directory.join(written).components() {
            if component == Component::ParentDir {
                path.pop();
            } else {
                path.push(component);
            }
        }
        Self { path, written: written.to_owned(), at: at.clone(), is_required: true, is_env_file: false }
    }

    /// Reads a path that is written alone, or as `key` of a mapping.
    pub(super) fn read(directory: &Path, node: &Node, key: &str) -> Option<Self> {
        let path = node.get(key).unwrap_or(node);
        Some(Self::new(directory, path.text()?, &path.at))
    }

    pub(super) fn is_relative(&self) -> bool {
        !self.written.starts_with('/')
    }

    pub(super) fn depends_on_secret(&self) -> bool {
        self.written.contains(SECRET)
    }
}

#[derive(Debug, Clone)]
pub(super) enum MountSource {
    Bind(Reference),
    Volume(String, SourceLocation),
    /// An anonymous volume, a tmpfs or an image.
    Other,
}

#[derive(Debug, Clone)]
pub(super) struct Mount {
    pub(super) source: MountSource,
    pub(super) is_writable: bool,
}

#[derive(Debug, Clone)]
pub(super) struct PublishedPort {
    pub(super) numbers: RangeInclusive<u16>,
    pub(super) protocol: String,
    pub(super) address: Option<IpAddr>,
    pub(super) target: String,
    pub(super) at: SourceLocation,
}

#[derive(Debug, Clone)]
pub(super) struct Build {
    pub(super) context: Reference,
    /// The path in the context, or `None` for an inline Dockerfile.
    pub(super) dockerfile: Option<String>,
    /// The local directories in `additional_contexts`.
    pub(super) further: Vec<Reference>,
}

impl Build {
    pub(super) fn is_remote(&self) -> bool {
        self.context.written.contains("://") || self.context.written.starts_with("git@")
    }
}

/// The name of a profile, network, config or secret, and the location of its use.
pub(super) type Name = (String, SourceLocation);

#[derive(Debug, Clone, Default)]
pub(super) struct Service {
    pub(super) has_image: bool,
    pub(super) uses_host_network: bool,
    pub(super) build: Option<Build>,
    pub(super) ports: Vec<PublishedPort>,
    /// The mounts, by their paths in the container.
    pub(super) mounts: BTreeMap<String, Mount>,
    /// The files that Compose reads, by the key that names them.
    pub(super) files: BTreeMap<String, Vec<Reference>>,
    /// The names in `profiles`, `networks`, `configs` and `secrets`.
    names: BTreeMap<String, Vec<Name>>,
}

impl Service {
    pub(super) fn names(&self, key: &str) -> &[Name] {
        self.names.get(key).map_or(&[], Vec::as_slice)
    }

    /// Merges a definition into the service. Its paths are relative to `directory`.
    pub(super) fn merge(&mut self, definition: &Node, directory: &Path) -> Vec<Problem> {
        let mut problems = Vec::new();
        for (key, at, node) in definition.entries() {
            problems.extend(check_service_key(key, at));
            if node.merge != Merge::Extend {
                self.clear(key);
            }
            if node.merge == Merge::Reset || matches!(node.value, Value::Null) {
                continue;
            }
            if matches!(key, "ports" | "volumes") && !matches!(node.value, Value::List(_)) {
                problems
                    .push(invalid(at, format!("`{key}` is not a list")).help("start each entry with \"- \""));
                continue;
            }
            problems.extend(node.items().into_iter().filter_map(|item| self.add(key, item, directory).err()));
        }
        problems
    }

    fn clear(&mut self, key: &str) {
        match key {
            "image" => self.has_image = false,
            "network_mode" => self.uses_host_network = false,
            "build" => self.build = None,
            "ports" => self.ports.clear(),
            "volumes" => self.mounts.clear(),
            _ => {
                self.files.remove(key);
                self.names.remove(key);
            }
        }
    }

    fn add(&mut self, key: &str, item: &Node, directory: &Path) -> Result<(), Problem> {
        match key {
            "image" | "provider" => self.has_image = true,
            "network_mode" => self.uses_host_network = item.text() == Some("host"),
            "build" => self.merge_build(item, directory),
            "ports" => self.ports.extend(read_port(item)?),
            "volumes" => self.mounts.extend([read_mount(item, directory)?]),
            "env_file" | "label_file" | "security_opt" => {
                self.files.entry(key.to_owned()).or_default().extend(read_file(key, item, directory));
            }
            "networks" if item.is_map() => {
                let networks = self.names.entry(key.to_owned()).or_default();
                for (name, at, node) in item.entries() {
                    networks.retain(|(earlier, _)| earlier != name);
                    networks.extend((node.merge != Merge::Reset).then(|| (name.to_owned(), at.clone())));
                }
            }
            "profiles" | "networks" | "configs" | "secrets" => self.add_name(key, item),
            _ => {}
        }
        Ok(())
    }

    fn add_name(&mut self, key: &str, item: &Node) {
        let name = item.text_of("source").or(item.text());
        self.names
            .entry(key.to_owned())
            .or_default()
            .extend(name.map(|name| (name.to_owned(), item.at.clone())));
    }

    fn merge_build(&mut self, node: &Node, directory: &Path) {
        let build = self.build.get_or_insert_with(|| Build {
            context: Reference::new(directory, ".", &node.at),
            dockerfile: Some("Dockerfile".to_owned()),
            further: Vec::new(),
        });
        if let Some(context) = Reference::read(directory, node, "context") {
            build.context = context;
        }
        if node.get("dockerfile").or(node.get("dockerfile_inline")).is_some() {
            build.dockerfile = node.text_of("dockerfile").map(str::to_owned);
        }
        if let Some(contexts) = node.get("additional_contexts") {
            let named =
                contexts.entries().into_iter().filter_map(|(_, _, value)| Some((value.text()?, &value.at)));
            let listed = contexts
                .items()
                .into_iter()
                .filter_map(|item| Some((item.text()?.split_once('=')?.1, &item.at)));
            // Images, services and repositories have a prefix with a colon.
            let local = named.chain(listed).filter(|(path, _)| !path.contains(':'));
            build.further.extend(local.map(|(path, at)| Reference::new(directory, path, at)));
        }
        for secret in node.get("secrets").into_iter().flat_map(Node::items) {
            self.add_name("secrets", secret);
        }
    }
}

fn read_file(key: &str, item: &Node, directory: &Path) -> Option<Reference> {
    if key == "security_opt" {
        let profile = item.text()?.strip_prefix("seccomp")?.strip_prefix(['=', ':'])?;
        return (!matches!(profile, "unconfined" | "builtin"))
            .then(|| Reference::new(directory, profile, &item.at));
    }
    Some(Reference {
        is_required: item.text_of("required").is_none_or(is_true),
        is_env_file: key == "env_file" && item.get("format").is_none(),
        ..Reference::read(directory, item, "path")?
    })
}

fn is_true(text: &str) -> bool {
    matches!(text.to_lowercase().as_str(), "true" | "yes" | "y" | "on")
}

/// Returns a mount with its path in the container.
fn read_mount(item: &Node, directory: &Path) -> Result<(String, Mount), Problem> {
    let (kind, source, target, is_writable) = if let Some(text) = item.text() {
        let mut parts = text.splitn(3, ':');
        let (first, target, options) = (parts.next().unwrap_or_default(), parts.next(), parts.next());
        let kind = if first.starts_with(['.', '/', '~']) { "bind" } else { "volume" };
        let is_writable = !options.unwrap_or_default().split(',').any(|option| option == "ro");
        // A single letter before the colon is a Windows drive.
        let is_drive = first.len() == 1 && first.starts_with(|c: char| c.is_ascii_alphabetic());
        match target {
            Some(_) if is_drive && options.is_some_and(|rest| rest.starts_with('/')) => {
                return Err(invalid(&item.at, "the mount has a Windows path")
                    .help("write a relative path, such as ./data"));
            }
            Some(target) if !is_drive => (kind, Some(first), target, is_writable),
            _ => ("volume", None, text, true),
        }
    } else {
        let [kind, target] = ["type", "target"].map(|key| item.text_of(key).unwrap_or_default());
        let source = item.text_of("source").filter(|source| kind == "bind" || !source.is_empty());
        (kind, source, target, !item.text_of("read_only").is_some_and(is_true))
    };
    if kind.is_empty() || target.is_empty() || source == Some("") {
        return Err(invalid(&item.at, "the mount lacks its source, its target or its type")
            .help("write SOURCE:TARGET without spaces, and check that its variables are set"));
    }
    let at = item.get("source").map_or(&item.at, |source| &source.at);
    let source = match (kind, source) {
        ("bind", Some(path)) => MountSource::Bind(Reference::new(directory, path, at)),
        ("volume", Some(name)) if !name.contains(SECRET) => MountSource::Volume(name.to_owned(), at.clone()),
        _ => MountSource::Other,
    };
    Ok((target.trim_end_matches('/').to_owned(), Mount { source, is_writable }))
}

/// Returns the port on the node, or `None` if Docker chooses a free one.
fn read_port(item: &Node) -> Result<Option<PublishedPort>, Problem> {
    let [address, published, target, protocol] = if let Some(text) = item.text() {
        let (text, protocol) = text.split_once('/').unwrap_or((text, ""));
        let mut parts = text.rsplitn(3, ':');
        let [target, published, address] = std::array::from_fn(|_| parts.next().unwrap_or_default());
        [address, published, target, protocol]
    } else {
        ["host_ip", "published", "target", "protocol"].map(|key| item.text_of(key).unwrap_or_default())
    };
    if [address, published, target].iter().any(|part| part.contains(SECRET)) {
        return Ok(None);
    }
    let problem = || {
        invalid(&item.at, "invalid port").help(
            "write [ADDRESS:]PORT:CONTAINER_PORT[/udp] with ports up to 65535, and check that its variables are set",
        )
    };
    let inside = port_range(target).ok_or_else(problem)?;
    let address = Some(address.trim_matches(['[', ']'])).filter(|address| !address.is_empty());
    let address = address.map(|address| address.parse().map_err(|_| problem())).transpose()?;
    if matches!(published, "" | "0") {
        return Ok(None);
    }
    let numbers = port_range(published).ok_or_else(problem)?;
    let protocol = if protocol.is_empty() { "tcp".to_owned() } else { protocol.to_lowercase() };
    let at = item.get("published").map_or(&item.at, |published| &published.at).clone();
    let is_fixed = numbers.len() == inside.len();
    Ok(is_fixed.then(|| PublishedPort { numbers, protocol, address, target: target.to_owned(), at }))
}

fn port_range(text: &str) -> Option<RangeInclusive<u16>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    Some(first.parse().ok()?..=last.parse().ok()?).filter(|range| !range.is_empty())
}
