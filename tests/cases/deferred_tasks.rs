//! Tests of the tasks that are deferred and run once per apt transaction: `daemon-reload` and
//! Python compilation. Stubs for apt and systemctl print their arguments; the lab's first apply
//! covers the real programs.

use std::fs;
use std::path::Path;

use super::apt::{run, stdout_text, write_stub};

/// Installs a package whose maintainer script is `script`, and returns the output on one line. The
/// apt stub prints `done` after the script has finished.
fn install_with_script(dir: &Path, script: &str) -> String {
    let systemctl = r#"case "$*" in
        show*old) echo NeedDaemonReload=yes ;;
        show*sysv) echo LoadState=not-found ;;
        show*) echo LoadState=loaded ;;
        *) echo "$*" ;;
        esac"#;
    write_stub(dir, "systemctl", systemctl);
    let path = "for word; do case $word in DPkg::Path=*) first=${word#*=} ;; esac; done";
    write_stub(dir, "apt-get", &format!("{path}\nPATH=${{first%%:/usr/sbin:*}}:$PATH\n{script}\necho done"));
    let install =
        format!("HAC_RUNTIME={}/run HAC_APT_LOCKS=none\nhac_install alpha || :\nhac_settle", dir.display());
    stdout_text(&run("dash", dir, &install)).trim().replace('\n', "; ")
}

#[test]
fn daemon_reload_runs_when_a_call_needs_it_or_once_at_the_end() {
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
        assert_eq!(install_with_script(tempfile::tempdir().unwrap().path(), &script), expected, "{call}");
    }
}

#[test]
fn public_modules_are_compiled_once_and_private_ones_immediately() {
    let dir = tempfile::tempdir().unwrap();
    write_stub(dir.path(), "py3compile", "echo \"$*\"");
    let script = "py3compile -p one; py3compile -p two /usr/share/two; py3compile -p three";
    let once = "/usr/lib/python3/dist-packages";
    assert_eq!(install_with_script(dir.path(), script), format!("-p two /usr/share/two; done; {once}"));
    assert_eq!(install_with_script(dir.path(), ":"), "done");
}

#[test]
fn deferred_tasks_run_after_a_failure_or_an_interruption() {
    let dir = tempfile::tempdir().unwrap();
    write_stub(dir.path(), "py3compile", "echo compiled");
    let requests = "py3compile -p one; systemctl daemon-reload";
    assert_eq!(install_with_script(dir.path(), &format!("{requests}; exit 100")), "compiled; daemon-reload");
    fs::write(dir.path().join("state/postpone/compile"), "").unwrap();
    assert_eq!(install_with_script(dir.path(), ":"), "done; compiled");
}

#[test]
fn apt_keeps_modified_conffiles_and_puts_the_wrappers_first_in_path() {
    let dir = tempfile::tempdir().unwrap();
    write_stub(dir.path(), "apt-get", "echo \"$*\"");
    let apt_arguments =
        stdout_text(&run("dash", dir.path(), "HAC_APT_LOCKS=none; hac_hold a.service; hac_install a b=1"));
    let state = dir.path().join("state");
    let expected = "-y --no-install-recommends -o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-confdef \
        -o Dpkg::Options::=--force-confold -o DPkg::Path=STATE/hold:STATE/postpone:/usr/sbin:/usr/bin:/sbin:/bin \
        install a b=1\n";
    assert!(apt_arguments.replace(state.to_str().unwrap(), "STATE").ends_with(expected), "{apt_arguments}");
}

#[test]
fn an_apt_failure_counts_only_if_a_requested_package_is_missing() {
    for (state, should_succeed) in [("installed", true), ("half-configured", false)] {
        let dir = tempfile::tempdir().unwrap();
        write_stub(dir.path(), "apt-get", "exit 100");
        write_stub(dir.path(), "dpkg-query", &format!("printf {state}=1"));
        let output = run("dash", dir.path(), "HAC_APT_LOCKS=none; hac_install alpha");
        assert_eq!(output.status.success(), should_succeed, "{}", stdout_text(&output));
    }
}
