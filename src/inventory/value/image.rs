//! References to container images, in the grammar that Docker and containerd share.

use super::characters::{only, quoted};
use super::invalid::InvalidValue;

const MAX_PATH_LEN: usize = 255;
const MAX_TAG_LEN: usize = 128;

/// Checks a reference of the form `[REGISTRY/]PATH[:TAG][@DIGEST]`.
pub(crate) fn image(text: &str) -> Result<(), InvalidValue> {
    let invalid = |why: &str| InvalidValue::new("HAC-E030", format!("is {}; {why}", quoted(text)));
    if let Some(rest) = text.strip_prefix("docker pull ").or_else(|| Some(text.split_once("://")?.1)) {
        return Err(invalid("an image reference starts with its registry or name").correct(rest));
    }
    only(
        text,
        |c| c.is_ascii_alphanumeric() || "-_./:@[]".contains(c),
        "letters, digits and - _ . / : @ [ ]",
    )?;
    let (tagged, digest) = text.split_once('@').map_or((text, None), |(start, digest)| (start, Some(digest)));
    let (name, tag) = match tagged.rsplit_once(':') {
        Some((name, tag)) if !tag.contains('/') => (name, Some(tag)),
        _ => (tagged, None),
    };
    let path = name.split_once('/').filter(|(first, _)| is_registry(first)).map_or(name, |(_, path)| path);
    if path.contains(|c: char| c.is_ascii_uppercase()) {
        let fixed = name.to_ascii_lowercase() + &text[name.len()..];
        return Err(invalid("the name of an image must be lower case").correct(&fixed));
    }
    if path.len() > MAX_PATH_LEN || !path.split('/').all(is_path_component) {
        return Err(invalid("each part of an image's name is letters and digits, joined by . _ or -")
            .help("use the form \"REGISTRY/OWNER/NAME:TAG\""));
    }
    if tag.is_some_and(|tag| !is_tag(tag)) {
        return Err(invalid("a tag has 1 to 128 letters, digits and _ . -, and cannot start with . or -")
            .help("copy the tag from the registry"));
    }
    match digest.filter(|digest| !is_digest(digest)) {
        Some(version) if tag.is_none() && is_tag(version) && version.len() < 64 => {
            Err(invalid("a tag follows a colon, and only a digest follows @")
                .correct(&format!("{name}:{version}")))
        }
        Some(_) => Err(invalid("a digest is sha256: and 64 hexadecimal digits")
            .help("copy the digest from the registry")),
        None => Ok(()),
    }
}

/// Returns the name under which containerd stores an image.
pub(crate) fn full_name(image: &str) -> String {
    let (tagged, digest) =
        image.split_once('@').map_or((image, None), |(start, digest)| (start, Some(digest)));
    let (name, tag) =
        tagged.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((tagged, "latest"));
    let (registry, path) =
        name.split_once('/').filter(|(first, _)| is_registry(first)).unwrap_or(("docker.io", name));
    let registry = if registry == "index.docker.io" { "docker.io" } else { registry };
    let library = if registry == "docker.io" && !path.contains('/') { "library/" } else { "" };
    let version = digest.map_or_else(|| format!(":{tag}"), |digest| format!("@{digest}"));
    format!("{registry}/{library}{path}{version}")
}

/// Returns true if the first component of a name is a host with an optional port.
fn is_registry(text: &str) -> bool {
    let (host, port) = text.rsplit_once(':').filter(|_| !text.ends_with(']')).unwrap_or((text, "1"));
    let is_label = |label: &str| {
        !label.is_empty()
            && label.trim_matches('-') == label
            && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    };
    let is_host = match host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        Some(address) => address.parse::<std::net::Ipv6Addr>().is_ok(),
        None => host.split('.').all(is_label),
    };
    is_host
        && port.parse::<u16>().is_ok()
        && (text.contains(|c: char| ".:".contains(c) || c.is_ascii_uppercase()) || text == "localhost")
}

fn is_path_component(text: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let is_separator = |run: &str| [".", "_", "__"].contains(&run) || run.chars().all(|c| c == '-');
    text.starts_with(is_plain) && text.ends_with(is_plain) && text.split(is_plain).all(is_separator)
}

fn is_tag(text: &str) -> bool {
    (1..=MAX_TAG_LEN).contains(&text.len())
        && !text.starts_with(['.', '-'])
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c))
}

fn is_digest(text: &str) -> bool {
    [("sha256:", 64), ("sha384:", 96), ("sha512:", 128)].into_iter().any(|(algorithm, digits)| {
        let hex = text.strip_prefix(algorithm).unwrap_or_default();
        hex.len() == digits && hex.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
    })
}
