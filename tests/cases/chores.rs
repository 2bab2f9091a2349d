//! Tests of the tasks that are deferred and run once per apt transaction: `daemon-reload` and
//! Python compilation. Stubs for apt and systemctl print their arguments; the lab's first apply
//! covers the real programs.

use std::fs;
use std::path::Path;

use super::apt::{run, said, tool};

/// Installs a package whose maintainer script is `script`, and returns the output on one line. The
/// apt stub prints `done` after the script has finished.
fn installed(folder: &Path, script: &str) -> String {
    let systemctl = r#"case "$*" in
        show*old) echo NeedDaemonReload=yes ;;
        show*sysv) echo LoadState=not-found ;;
        show*) echo LoadState=loaded ;;
        *) echo "$*" ;;
        esac"#;
    tool(folder, "systemctl", systemctl);
    let path = "for word; do case $word in DPkg::Path=*) first=${word#*=} ;; esac; done";
    tool(folder, "apt-get", &format!("{path}\nPATH=${{first%%:/usr/sbin:*}}:$PATH\n{script}\necho done"));
    let install = format!(
        "HAC_RUNTIME={}/run HAC_APT_LOCKS=none\nhac_install alpha || :\nhac_settle",
        folder.display()
    );
    said(&run("dash", folder, &install)).trim().replace('\n', "; ")
}

#[test]
fn systemd_reads_its_units_where_a_call_needs_it_and_once_at_the_end() {
    for (call, expected) in [
        (":", "done; daemon-reload"),
        ("systemctl is-enabled -- old", "is-enabled -- old; done; daemon-reload"),
        ("systemctl --quiet start new", "--quiet start new; done; daemon-reload"),
        ("systemctl --quiet start old", "daemon-reload; --quiet start old; done"),
        ("systemctl start sysv", "daemon-reload; start sysv; done"),
        ("systemctl restart new; systemctl restart new", "daemon-reload; restart new; restart new; done"),
        ("systemctl show --value --property SourcePath new", "LoadState=loaded; done; daemon-reload"),
        ("systemctl show --value --property SourcePath sysv", "daemon-reload; LoadState=not-found; done"),
        ("systemctl --user daemon-reload", "daemon-reload; --user daemon-reload; done"),
    ] {
        let script = format!("systemctl daemon-reload; systemctl --system daemon-reload; {call}");
        assert_eq!(installed(tempfile::tempdir().unwrap().path(), &script), expected, "{call}");
    }
}

#[test]
fn public_modules_are_compiled_once_and_private_ones_at_once() {
    let folder = tempfile::tempdir().unwrap();
    tool(folder.path(), "py3compile", "echo \"$*\"");
    let script = "py3compile -p one; py3compile -p two /usr/share/two; py3compile -p three";
    let once = "/usr/lib/python3/dist-packages";
    assert_eq!(installed(folder.path(), script), format!("-p two /usr/share/two; done; {once}"));
    assert_eq!(installed(folder.path(), ":"), "done");
}

#[test]
fn chores_are_done_after_a_failure_and_after_a_cut() {
    let folder = tempfile::tempdir().unwrap();
    tool(folder.path(), "py3compile", "echo compiled");
    let asks = "py3compile -p one; systemctl daemon-reload";
    assert_eq!(installed(folder.path(), &format!("{asks}; exit 100")), "compiled; daemon-reload");
    fs::write(folder.path().join("state/postpone/compile"), "").unwrap();
    assert_eq!(installed(folder.path(), ":"), "done; compiled");
}

#[test]
fn apt_keeps_changed_files_and_its_scripts_find_what_holds_units_first() {
    let folder = tempfile::tempdir().unwrap();
    tool(folder.path(), "apt-get", "echo \"$*\"");
    let asked =
        said(&run("dash", folder.path(), "HAC_APT_LOCKS=none; hac_hold a.service; hac_install a b=1"));
    let state = folder.path().join("state");
    let expected = "-y --no-install-recommends -o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-confdef \
        -o Dpkg::Options::=--force-confold -o DPkg::Path=STATE/hold:STATE/postpone:/usr/sbin:/usr/bin:/sbin:/bin \
        install a b=1\n";
    assert!(asked.replace(state.to_str().unwrap(), "STATE").ends_with(expected), "{asked}");
}

#[test]
fn a_failure_of_apt_counts_only_where_a_package_is_missing() {
    for (state, well) in [("installed", true), ("half-configured", false)] {
        let folder = tempfile::tempdir().unwrap();
        tool(folder.path(), "apt-get", "exit 100");
        tool(folder.path(), "dpkg-query", &format!("printf {state}=1"));
        let output = run("dash", folder.path(), "HAC_APT_LOCKS=none; hac_install alpha");
        assert_eq!(output.status.success(), well, "{}", said(&output));
    }
}
