//! Owns the form of releases, sizes and addresses of people: words that a program
//! later takes as an argument. Must not know which releases there are.

use super::characters::quoted;
use super::dns_name::dns_name;
use super::wrong::Wrong;

/// `1.33.4` in its parts; nothing else.
fn numbers(text: &str) -> Option<usize> {
    let parts: Vec<&str> = text.split('.').collect();
    let number =
        |part: &&str| !part.is_empty() && part.len() <= 5 && part.bytes().all(|b| b.is_ascii_digit());
    parts.iter().all(number).then_some(parts.len())
}

/// `v1.33.4+k3s1`: a release, no channel, which would be another one tomorrow.
pub(super) fn k3s(text: &str) -> Result<(), Wrong> {
    let bare = text.trim_start_matches('v');
    let (version, build) = bare.split_once('+').map_or((bare, None), |(v, build)| (v, Some(build)));
    let (core, candidate) = version.split_once('-').map_or((version, None), |(core, rc)| (core, Some(rc)));
    let counted = |text: Option<&str>, lead: &str| {
        text.and_then(|text| text.strip_prefix(lead)).is_some_and(|number| numbers(number) == Some(1))
    };
    let whole = numbers(core) == Some(3) && core.starts_with("1.");
    let known = candidate.is_none() || counted(candidate, "rc");
    if whole && known && counted(build, "k3s") && text == format!("v{bare}") {
        return Ok(());
    }
    let fix = match numbers(core) {
        Some(3) if whole && known => {
            let build = build.filter(|build| counted(Some(build), "k3s")).unwrap_or("k3s1");
            format!("v{version}+{build}")
        }
        Some(2) if core.starts_with("1.") => format!("v{core}.1+k3s1"),
        _ => "v1.36.3+k3s1".to_owned(),
    };
    let message = format!("is {}, no release of K3s, which is like v1.36.3+k3s1", quoted(text));
    Err(Wrong::new("HAC-E019", message).help(format!("write for example \"{fix}\"; a release never changes")))
}

/// `v0.16.1`, `2026.8.2`.
pub(super) fn release(text: &str) -> Result<(), Wrong> {
    let bare = text.strip_prefix('v').unwrap_or(text);
    let core = bare.split_once('-').map_or(bare, |(core, _)| core);
    let is_tag =
        text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.@:".contains(c)) && !text.ends_with(':');
    if numbers(core) == Some(3) && is_tag {
        return Ok(());
    }
    let message = format!("is {}, no release: three numbers with points between", quoted(text));
    Err(Wrong::new("HAC-E019", message)
        .help("write one release, such as \"v0.16.1\"; \"latest\" changes by itself"))
}

/// `256mb`, as Redis reads it.
pub(super) fn size(text: &str) -> Result<(), Wrong> {
    let digits = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let unit = text[digits..].to_ascii_lowercase();
    if (1..=15).contains(&digits) && ["", "b", "k", "kb", "m", "mb", "g", "gb"].contains(&unit.as_str()) {
        return Ok(());
    }
    let message = format!("is {}, no size", quoted(text));
    Err(Wrong::new("HAC-E012", message).help("write a whole number and one of kb, mb, gb, such as \"256mb\""))
}

/// `me@example.org`
pub(super) fn email(text: &str) -> Result<(), Wrong> {
    let plain = |c: char| c.is_ascii_alphanumeric() || "._+-".contains(c);
    let fits = text.split_once('@').is_some_and(|(who, at)| {
        !who.is_empty() && who.chars().all(plain) && at.contains('.') && dns_name(at).is_ok()
    });
    if fits {
        return Ok(());
    }
    let message = format!("is {}, no address of a mailbox", quoted(text));
    Err(Wrong::new("HAC-E030", message).help("write it like \"me@example.org\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_of_k3s() {
        for text in ["v1.36.3+k3s1", "v1.33.4+k3s1", "v1.34.0-rc1+k3s2"] {
            assert!(k3s(text).is_ok(), "{text}");
        }
        let cases = [
            ("v1.30", "v1.30.1+k3s1"),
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
    fn other_words() {
        for text in ["latest", "/", "--help", "v1", "1.2", "1.2.3.4", ""] {
            assert!(release(text).is_err(), "{text}");
        }
        assert!(release("2026.8.2").is_ok() && release("v0.16.1").is_ok() && release("v0.16.1-rc.1").is_ok());
        assert!(size("256mb").is_ok() && size("1GB").is_ok() && size("0").is_ok());
        assert!(size("lots").is_err() && size("mb").is_err() && size("1 gb").is_err());
        assert!(email("a.b+c@example.org").is_ok());
        assert!(email("/").is_err() && email("a@b").is_err() && email("@example.org").is_err());
    }
}
