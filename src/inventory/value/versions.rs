//! Syntax rules for release versions. Whether a release exists is not checked.

use super::characters::quoted;
use super::invalid::{Confidence, InvalidValue};
use crate::base::builtin;

/// Returns the number of parts in a dotted version such as `1.33.4`, or `None` for any other text.
fn count_version_parts(text: &str) -> Option<usize> {
    let parts: Vec<&str> = text.split('.').collect();
    let number =
        |part: &&str| !part.is_empty() && part.len() <= 5 && part.bytes().all(|b| b.is_ascii_digit());
    parts.iter().all(number).then_some(parts.len())
}

/// Checks a K3s release such as `v1.33.4+k3s1`. Release channels such as `stable` are rejected, because the
/// version that they refer to changes.
pub(crate) fn k3s(text: &str) -> Result<(), InvalidValue> {
    let bare = text.trim_start_matches('v');
    let (version, build) = bare.split_once('+').map_or((bare, None), |(v, build)| (v, Some(build)));
    let (core, candidate) = version.split_once('-').map_or((version, None), |(core, rc)| (core, Some(rc)));
    let is_numbered = |text: Option<&str>, prefix: &str| {
        text.and_then(|text| text.strip_prefix(prefix))
            .is_some_and(|number| count_version_parts(number) == Some(1))
    };
    let is_full_version = count_version_parts(core) == Some(3) && core.starts_with("1.");
    let has_valid_suffix = candidate.is_none() || is_numbered(candidate, "rc");
    if is_full_version && has_valid_suffix && is_numbered(build, "k3s") && text == format!("v{bare}") {
        return Ok(());
    }
    let (fix, confidence) = match count_version_parts(core) {
        Some(3) if is_full_version && has_valid_suffix => {
            let build = build.filter(|build| is_numbered(Some(build), "k3s")).unwrap_or("k3s1");
            (format!("v{version}+{build}"), Confidence::Guess)
        }
        Some(2) if core.starts_with("1.") => (
            pinned_k3s_release(core).map_or_else(|| format!("v{core}.1+k3s1"), str::to_owned),
            Confidence::Guess,
        ),
        _ => ("v1.36.3+k3s1".to_owned(), Confidence::Example),
    };
    let message = format!("is {}, which is not a K3s release such as v1.36.3+k3s1", quoted(text));
    let wording = "write for example VALUE; the version must be exact";
    Err(InvalidValue::new("HAC-E019", message).propose(confidence, &fix, wording))
}

/// Returns the newest release of a minor version that has a built-in checksum.
fn pinned_k3s_release(minor: &str) -> Option<&'static str> {
    let prefix = format!("v{minor}.");
    builtin::text("playbooks/k3s.toml")?.split('"').find(|text| text.starts_with(&prefix))
}

/// Checks a release such as `v0.16.1` or `2026.8.2`.
pub(crate) fn release(text: &str) -> Result<(), InvalidValue> {
    let bare = text.strip_prefix('v').unwrap_or(text);
    let core = bare.split_once('-').map_or(bare, |(core, _)| core);
    let is_tag =
        text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.@:".contains(c)) && !text.ends_with(':');
    if count_version_parts(core) == Some(3) && is_tag {
        return Ok(());
    }
    let message = format!("is {}, which is not a release in the form X.Y.Z", quoted(text));
    let invalid = InvalidValue::new("HAC-E019", message);
    Err(if count_version_parts(bare) == Some(2) {
        invalid.propose(Confidence::Guess, &format!("{text}.0"), "write an exact release, such as VALUE")
    } else {
        let wording = "write an exact release, such as VALUE; \"latest\" changes over time";
        invalid.propose(Confidence::Example, "v0.16.1", wording)
    })
}

/// Parses a release of a program whose tags start with `v`, and adds that letter.
pub(crate) fn release_with_v(text: &str) -> Result<String, InvalidValue> {
    release_without_v(text).map(|number| format!("v{number}"))
}

/// Parses a release of a program whose tags are plain numbers, and removes a leading `v`.
pub(crate) fn release_without_v(text: &str) -> Result<String, InvalidValue> {
    release(text).map(|()| text.strip_prefix('v').unwrap_or(text).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validates_k3s_releases_and_suggests_fixes() {
        for text in ["v1.36.3+k3s1", "v1.33.4+k3s1", "v1.34.0-rc1+k3s2"] {
            assert!(k3s(text).is_ok(), "{text}");
        }
        let cases = [
            ("v1.30", "v1.30.1+k3s1"),
            ("1.36", "v1.36.6+k3s1"),
            ("latest", "v1.36.3+k3s1"),
            ("/", "v1.36.3+k3s1"),
            ("--help", "v1.36.3+k3s1"),
            ("1.33.4+k3s1", "v1.33.4+k3s1"),
            ("v1.33.4", "v1.33.4+k3s1"),
            ("v1.33.4+k3s", "v1.33.4+k3s1"),
            ("vv1.33.4+k3s2", "v1.33.4+k3s2"),
            ("stable", "v1.36.3+k3s1"),
            ("v1.33.4+rke2r1", "v1.33.4+k3s1"),
        ];
        for (text, fix) in cases {
            let help = k3s(text).unwrap_err().help.unwrap();
            assert_eq!(help.split('"').nth(1), Some(fix), "{text}");
            assert!(k3s(fix).is_ok());
        }
    }

    #[test]
    fn validates_releases() {
        for text in ["latest", "/", "--help", "v1", "1.2", "1.2.3.4", ""] {
            assert!(release(text).is_err(), "{text}");
        }
        assert!(release("2026.8.2").is_ok() && release("v0.16.1").is_ok() && release("v0.16.1-rc.1").is_ok());
    }
}
