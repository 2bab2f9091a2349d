//! Probe commands that query the package manager for unmodified configuration files and for the
//! effects of a removal.

use std::collections::BTreeSet;

use super::task::SECTION_SECONDS;
use crate::base::shell::words;

const SIMULATE_REMOVALS: &str = include_str!("removals.sh");

/// Returns a command that prints a line `NAME=PACKAGES` for each package, listing all packages that
/// its removal would remove, including itself. A simulation that fails or times out prints no line.
pub(super) fn removals_command(packages: &BTreeSet<String>) -> String {
    removals_within(SECTION_SECONDS, packages)
}

fn removals_within(seconds: u32, packages: &BTreeSet<String>) -> String {
    let packages = words(packages.iter().map(String::as_str));
    format!("( set -- {seconds} {packages}\n{SIMULATE_REMOVALS})")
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
    use std::os::unix::fs::PermissionsExt as _;
    use std::process::Command;

    use super::*;

    #[test]
    fn an_incomplete_simulation_is_not_a_result() {
        let simulate = |ending: &str| {
            let dir = tempfile::tempdir().unwrap();
            let apt = dir.path().join("apt-get");
            std::fs::write(&apt, format!("#!/bin/sh\necho 'Remv app [1]'\n{ending}\n")).unwrap();
            std::fs::set_permissions(&apt, std::fs::Permissions::from_mode(0o755)).unwrap();
            let script = removals_within(3, &["app".to_owned()].into());
            let path = format!("{}:/usr/bin:/bin", dir.path().display());
            let output = Command::new("sh").args(["-c", &script]).env("PATH", path).output().unwrap();
            (String::from_utf8(output.stdout).unwrap(), output.status.code().unwrap())
        };
        assert_eq!(simulate("exit 0"), ("app=app \n".to_owned(), 0));
        assert_eq!(simulate("exit 100"), (String::new(), 0));
        assert_eq!(simulate("exec sleep 60"), (String::new(), 124));
    }

    /// This test uses the real dpkg and apt of the test machine.
    #[test]
    fn commands_report_conffiles_and_removals() {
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
        let removed = stdout_of(removals_within(300, &["jq".to_owned()].into()));
        assert!(
            removed.strip_prefix("jq=").unwrap().split_whitespace().any(|name| name == "jq"),
            "{removed}"
        );
    }
}
