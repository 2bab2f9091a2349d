//! Tests that systemd picks up changed unit files and enabled units with as few reloads as
//! possible.

use std::fs;

use super::put::{SHELLS, assert_success, run};

#[test]
fn a_written_unit_file_causes_one_reload_even_if_systemd_reports_no_need() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("run")).unwrap();
        fs::write(dir.path().join("run/reload"), "").unwrap();
        let script = "systemctl() { case $1 in show) echo NeedDaemonReload=no ;; *) echo \"$@\" ;; esac; }
            hac_reload_units chrony.service
            hac_reload_units chrony.service";
        let output = run(shell, dir.path(), script);
        assert_success(&output);
        assert_eq!(String::from_utf8_lossy(&output.stdout), "daemon-reload\n", "{shell}");
    }
}

/// A pending `daemon-reload` must run at the end of the batch. Otherwise the unit would still
/// differ after the run, and its step would appear not to be idempotent.
#[test]
fn a_pending_reload_runs_at_the_end_of_the_batch() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("run")).unwrap();
        fs::write(dir.path().join("run/reload"), "").unwrap();
        let output = run(shell, dir.path(), "systemctl() { echo \"$@\"; }\nhac_settle\nhac_settle");
        assert_success(&output);
        assert_eq!(String::from_utf8_lossy(&output.stdout), "daemon-reload\n", "{shell}");
    }
}

#[test]
fn one_reload_covers_files_and_enabling_and_enabled_units_need_none() {
    let script = r#"cd "$HAC_TMP" && mkdir run && PATH=$PWD:$PATH
        echo 'case $1 in show) echo "UnitFileState=$4" ;; *) echo "$@" ;; esac' >systemctl && chmod +x systemctl
        hac_enable enabled; hac_settle
        : >run/reload; hac_enable disabled; hac_enable enabled-runtime; hac_reload_units disabled; hac_settle"#;
    for shell in SHELLS {
        let output = run(shell, tempfile::tempdir().unwrap().path(), script);
        assert_success(&output);
        let calls = "--quiet --no-reload enable disabled enabled-runtime\ndaemon-reload\n";
        assert_eq!(String::from_utf8_lossy(&output.stdout), calls, "{shell}");
    }
}
