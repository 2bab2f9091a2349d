//! Tests of the automatic rollback of a unit's files when the unit becomes unhealthy after a
//! change.

use std::fs;
use std::path::Path;

use super::put::{SHELLS, run};

/// Shell stubs for a unit that fails to start if one of its files contains `bad`. Sleeping and the
/// clock are simulated, so tests do not wait.
pub(super) const UNIT_STUBS: &str = r#"
here=${HAC_STATE%/state}
systemctl() {
    echo "$*" >>"$here/calls"
    case "$1 $*" in
    show*ActiveState*) echo "ActiveState=$(cat "$here/active")" ;;
    show*MainPID*) cat "$here/pid" ;;
    is-active*) [ "$(cat "$here/active")" = active ] ;;
    re* | start*)
        echo x >>"$here/pid"
        case $(cat "$here"/*.conf) in
        *bad*) echo failed >"$here/active"; return 1 ;;
        *) echo active >"$here/active" ;;
        esac
        ;;
    esac
}
journalctl() { [ "$1" = --sync ] || echo "last words of $6"; }
sleep() { :; }
# The real one finds no function.
timeout() { if [ "$1" = -k ]; then command timeout "$@"; else shift; "$@"; fi; }
hac_uptime() { echo x >>"$here/clock"; wc -l <"$here/clock"; }
put() { printf %s "$2" | hac_put "$here/$1" 0640 "$me" "$mine"; }
"#;

pub(super) fn unit_dir(active: &str) -> tempfile::TempDir {
    let temp_dir = tempfile::tempdir().unwrap();
    for (name, text) in [("active", active), ("pid", "1\n"), ("a.conf", "good")] {
        fs::write(temp_dir.path().join(name), text).unwrap();
    }
    temp_dir
}

pub(super) fn read_file(dir: &Path, name: &str) -> String {
    fs::read_to_string(dir.join(name)).unwrap_or_else(|_| "(none)".to_owned())
}

/// Runs a script with the unit stubs, and returns its output and whether it succeeded.
pub(super) fn run_with_unit(shell: &str, dir: &Path, script: &str) -> (String, bool) {
    let output = run(shell, dir, &format!("{UNIT_STUBS}\n{script}"));
    let text = String::from_utf8_lossy(&output.stdout).replace(&*dir.to_string_lossy(), "");
    (text, output.status.success())
}

#[test]
fn a_unit_that_fails_is_restarted_with_its_old_files() {
    for shell in SHELLS {
        let temp_dir = unit_dir("active");
        let dir = temp_dir.path();
        let change = "hac_owe x.service restart; put a.conf bad; put b.conf new";
        assert!(run_with_unit(shell, dir, change).1);
        let (stdout, succeeded) = run_with_unit(shell, dir, "hac_act restart x.service");
        assert!(!succeeded);
        assert_eq!(
            stdout,
            "last words of x.service\nx.service is unhealthy after its restart\n\
             restored the previous content of /a.conf\nremoved the newly created /b.conf\n\
             x.service is running again with its previous files\n"
        );
        assert_eq!((read_file(dir, "a.conf"), read_file(dir, "b.conf")), ("good".into(), "(none)".into()));
        assert_eq!(read_file(dir, "active"), "active\n");
        assert!(!dir.join("state/debt/x.service").exists() && !dir.join("state/undo/x.service").exists());
    }
}

#[test]
fn a_unit_whose_health_check_fails_reloads_its_old_file() {
    for shell in SHELLS {
        let temp_dir = unit_dir("active");
        let dir = temp_dir.path();
        let check = "! grep -q ill \"$HAC_STATE/../a.conf\"";
        let change = "export HAC_STATE; hac_owe x.service reload; put a.conf ill";
        let (stdout, succeeded) =
            run_with_unit(shell, dir, &format!("{change}\nhac_act reload x.service 9 '{check}'"));
        assert!(!succeeded);
        assert!(
            stdout.starts_with("the health check of x.service did not pass within 9 s: ! grep"),
            "{stdout}"
        );
        assert!(stdout.ends_with("x.service is running again with its previous files\n"), "{stdout}");
        assert_eq!(read_file(dir, "a.conf"), "good");
        let calls = read_file(dir, "calls");
        assert!(calls.contains("reload x.service") && !calls.contains("restart"), "{calls}");
    }
}

#[test]
fn a_healthy_unit_keeps_its_new_files_and_has_no_pending_restart() {
    for shell in SHELLS {
        let temp_dir = unit_dir("active");
        let dir = temp_dir.path();
        let (stdout, succeeded) =
            run_with_unit(shell, dir, "hac_owe x.service restart; put a.conf new; hac_act restart x.service");
        assert!(succeeded, "{stdout}");
        assert_eq!(read_file(dir, "a.conf"), "new");
        assert!(!dir.join("state/debt/x.service").exists() && !dir.join("state/undo/x.service").exists());
    }
}

#[test]
fn a_unit_is_watched_for_min_healthy_seconds() {
    for (setting, pauses) in
        [("", "0.5 ".repeat(6)), ("hac_min_healthy 1", "0.5 ".repeat(2)), ("hac_min_healthy 0", "0 ".into())]
    {
        let temp_dir = unit_dir("active");
        let script = format!("sleep() {{ printf '%s ' \"$1\"; }}\n{setting}\nhac_well a.service 5 true");
        assert_eq!(run_with_unit("dash", temp_dir.path(), &script), (pauses, true), "{setting}");
    }
    // The health check runs once even with `hac_min_healthy 0`, so a failing check is still an
    // error.
    assert!(
        !run_with_unit("dash", unit_dir("active").path(), "hac_min_healthy 0\nhac_well a.service 2 false").1
    );
}

#[test]
fn rollback_restores_the_last_healthy_content_after_two_changes() {
    for shell in SHELLS {
        let temp_dir = unit_dir("active");
        let dir = temp_dir.path();
        for (run_name, text) in [("r1", "bad once"), ("r2", "bad twice")] {
            assert!(
                run_with_unit(
                    shell,
                    dir,
                    &format!("HAC_RUN={run_name}; hac_owe x.service restart; put a.conf '{text}'")
                )
                .1
            );
        }
        assert!(!run_with_unit(shell, dir, "HAC_RUN=r3; hac_act restart x.service").1);
        assert_eq!(read_file(dir, "a.conf"), "good");
    }
}

#[test]
fn a_unit_that_was_not_running_is_not_rolled_back() {
    for shell in SHELLS {
        let temp_dir = unit_dir("inactive");
        let dir = temp_dir.path();
        let (stdout, succeeded) =
            run_with_unit(shell, dir, "hac_owe x.service restart; put a.conf bad; hac_act start x.service");
        assert!(!succeeded);
        assert_eq!(stdout, "last words of x.service\nx.service is unhealthy after its start\n");
        assert_eq!(
            (read_file(dir, "a.conf"), read_file(dir, "state/debt/x.service")),
            ("bad".into(), "restart\n".into())
        );
    }
}

#[test]
fn a_unit_started_by_its_package_is_restarted_with_the_new_files() {
    for shell in SHELLS {
        let temp_dir = unit_dir("active");
        let dir = temp_dir.path();
        let (stdout, succeeded) =
            run_with_unit(shell, dir, "hac_owe x.service reload; put a.conf new; hac_act start x.service");
        assert!(succeeded, "{stdout}");
        assert!(read_file(dir, "calls").contains("restart x.service"), "{}", read_file(dir, "calls"));
    }
}

#[test]
fn a_change_with_a_pending_restart_is_rolled_back_without_a_restart() {
    for shell in SHELLS {
        let temp_dir = unit_dir("active");
        let dir = temp_dir.path();
        assert!(run_with_unit(shell, dir, "hac_owe x.service restart; put a.conf bad").1);
        let (stdout, succeeded) =
            run_with_unit(shell, dir, "hac_withdraw x.service; hac_withdraw other.service");
        assert_eq!((stdout.as_str(), succeeded), ("restored the previous content of /a.conf\n", true));
        assert_eq!((read_file(dir, "a.conf"), read_file(dir, "pid")), ("good".into(), "1\n".into()));
        assert!(!dir.join("state/debt/x.service").exists());
    }
}

#[test]
fn a_rejected_file_leaves_only_the_restarts_of_other_changes_pending() {
    const REJECTED: &str =
        r#"hac_owe x.service restart; echo new | hac_put "$here/a.conf" 0640 "$me" "$mine" false"#;
    let cases = [
        (REJECTED.to_owned(), false),
        (format!("(hac_owe x.service restart); {REJECTED}"), true),
        (format!("hac_owe x.service restart; put b.conf new; {REJECTED}"), true),
    ];
    for shell in SHELLS {
        for (script, is_pending) in &cases {
            let temp_dir = unit_dir("active");
            let dir = temp_dir.path();
            assert!(!run_with_unit(shell, dir, script).1);
            assert_eq!(read_file(dir, "a.conf"), "good");
            assert_eq!(dir.join("state/debt/x.service").exists(), *is_pending, "{script}");
        }
    }
}

#[test]
fn min_healthy_checks_a_running_unit_that_has_no_files_to_restore() {
    for (state, check, succeeds) in
        [("active", true, true), ("active", false, false), ("inactive", false, true)]
    {
        let script = format!("hac_min_healthy 3\nhac_act restart x.service 2 {check}");
        let (stdout, succeeded) = run_with_unit("dash", unit_dir(state).path(), &script);
        assert_eq!(succeeded, succeeds, "{state}, {check}: {stdout}");
    }
}
