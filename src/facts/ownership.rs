//! Probe commands that query the package manager for unmodified configuration files and for the
//! effects of a removal.

use std::collections::BTreeSet;

use crate::shell::words;

/// Returns a command that prints a line `NAME=PACKAGES` for each package, listing all packages that
/// its removal would remove, including itself.
pub(super) fn removals(packages: &BTreeSet<String>) -> String {
    let packages = words(packages.iter().map(String::as_str));
    format!(
        "{{ for p in {packages}; do printf '%s=' \"$p\"; timeout -k 1 10 apt-get -s -q remove \"$p\" | \
         sed -n 's/^Remv \\([^ ]*\\).*/\\1/p' | tr '\\n' ' '; echo; done; }}"
    )
}

/// Returns a command that prints `yes=PATH` for each file that is an unmodified dpkg conffile or
/// ucf file, and `no=PATH` for each other existing file.
pub(super) fn shipped(paths: &BTreeSet<String>) -> String {
    let paths = words(paths.iter().map(String::as_str));
    format!(
        "{{ c=$(timeout -k 1 10 dpkg-query -W -f='${{Conffiles}}\\n'); for f in {paths}; do \
         [ -f \"$f\" ] || continue; m=$(md5sum <\"$f\"); m=${{m%% *}}; \
         if printf '%s\\n' \"$c\" | grep -qxF \" $f $m\" || grep -qxF \"$m  $f\" /var/lib/ucf/hashfile; \
         then printf 'yes=%s\\n' \"$f\"; else printf 'no=%s\\n' \"$f\"; fi; done; }}"
    )
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Uses the real dpkg, apt and find of the test machine.
    #[test]
    fn a_machine_says_whose_a_thing_is() {
        let said = |text: String| {
            let out = Command::new("sh").args(["-c", &text]).output().unwrap();
            String::from_utf8(out.stdout).unwrap()
        };
        let folder = tempfile::tempdir().unwrap();
        let ours = folder.path().join("ours");
        std::fs::write(&ours, "").unwrap();
        let ours = ours.to_str().unwrap();
        // A conffile of dpkg that is unlikely to have been edited.
        let theirs = "/etc/alternatives/README";
        let files = [ours, theirs].map(str::to_owned).into();
        assert_eq!(said(shipped(&files)).lines().collect::<BTreeSet<_>>().len(), 2);
        assert!(said(shipped(&files)).contains(&format!("yes={theirs}\n")));
        let goes = said(removals(&["jq".to_owned()].into()));
        assert!(goes.strip_prefix("jq=").unwrap().split_whitespace().any(|name| name == "jq"), "{goes}");
        let times = crate::facts::question::changed(&[folder.path().display().to_string()].into());
        assert!(said(times).lines().any(|line| line.ends_with(ours)));
    }
}
