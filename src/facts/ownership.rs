//! Probe commands that query the package manager for unmodified configuration files and for the
//! effects of a removal.

use std::collections::BTreeSet;

use crate::shell::words;

/// Returns a command that prints a line `NAME=PACKAGES` for each package, listing all packages that
/// its removal would remove, including itself.
pub(super) fn removals_command(packages: &BTreeSet<String>) -> String {
    let packages = words(packages.iter().map(String::as_str));
    format!(
        "{{ for p in {packages}; do printf '%s=' \"$p\"; timeout -k 1 10 apt-get -s -q remove \"$p\" | \
         sed -n 's/^Remv \\([^ ]*\\).*/\\1/p' | tr '\\n' ' '; echo; done; }}"
    )
}

/// Returns a command that prints `yes=PATH` for each file that is an unmodified dpkg conffile or
/// ucf file, and `no=PATH` for each other existing file.
pub(super) fn package_defaults_command(paths: &BTreeSet<String>) -> String {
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

    /// This test uses the real dpkg, apt and find of the test machine.
    #[test]
    fn commands_report_conffiles_removals_and_change_times() {
        let stdout_of = |text: String| {
            let out = Command::new("sh").args(["-c", &text]).output().unwrap();
            String::from_utf8(out.stdout).unwrap()
        };
        let dir = tempfile::tempdir().unwrap();
        let ours = dir.path().join("ours");
        std::fs::write(&ours, "").unwrap();
        let ours = ours.to_str().unwrap();
        // This file is a dpkg conffile that is unlikely to have been edited on the test machine.
        let conffile = "/etc/alternatives/README";
        let files = [ours, conffile].map(str::to_owned).into();
        assert_eq!(stdout_of(package_defaults_command(&files)).lines().collect::<BTreeSet<_>>().len(), 2);
        assert!(stdout_of(package_defaults_command(&files)).contains(&format!("yes={conffile}\n")));
        let removed = stdout_of(removals_command(&["jq".to_owned()].into()));
        assert!(
            removed.strip_prefix("jq=").unwrap().split_whitespace().any(|name| name == "jq"),
            "{removed}"
        );
        let times = crate::facts::commands::change_times_command(&[dir.path().display().to_string()].into());
        assert!(stdout_of(times).lines().any(|line| line.ends_with(ours)));
    }
}
