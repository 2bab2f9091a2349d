//! Tests that systemd picks up changed unit files and enabled units with as few reloads as
//! possible.

use std::fs;

use super::put::{SHELLS, good, run};

#[test]
fn a_unit_file_that_was_put_is_read_once_also_where_systemd_does_not_see_it() {
    for shell in SHELLS {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("run")).unwrap();
        fs::write(folder.path().join("run/reload"), "").unwrap();
        let script = "systemctl() { case $1 in show) echo NeedDaemonReload=no ;; *) echo \"$@\" ;; esac; }
            hac_reload_units chrony.service
            hac_reload_units chrony.service";
        let output = run(shell, folder.path(), script);
        good(&output);
        assert_eq!(String::from_utf8_lossy(&output.stdout), "daemon-reload\n", "{shell}");
    }
}

/// Otherwise the unit would still differ after the run, and its step would appear not to be
/// idempotent.
#[test]
fn a_unit_file_that_no_other_step_reads_is_read_at_the_end_of_its_batch() {
    for shell in SHELLS {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("run")).unwrap();
        fs::write(folder.path().join("run/reload"), "").unwrap();
        let output = run(shell, folder.path(), "systemctl() { echo \"$@\"; }\nhac_settle\nhac_settle");
        good(&output);
        assert_eq!(String::from_utf8_lossy(&output.stdout), "daemon-reload\n", "{shell}");
    }
}

#[test]
fn one_reload_serves_files_and_boot_and_none_a_unit_that_its_package_enabled() {
    let script = r#"cd "$HAC_TMP" && mkdir run && PATH=$PWD:$PATH
        echo 'case $1 in show) echo "UnitFileState=$4" ;; *) echo "$@" ;; esac' >systemctl && chmod +x systemctl
        hac_enable enabled; hac_settle
        : >run/reload; hac_enable disabled; hac_enable enabled-runtime; hac_reload_units disabled; hac_settle"#;
    for shell in SHELLS {
        let output = run(shell, tempfile::tempdir().unwrap().path(), script);
        good(&output);
        let calls = "--quiet --no-reload enable disabled enabled-runtime\ndaemon-reload\n";
        assert_eq!(String::from_utf8_lossy(&output.stdout), calls, "{shell}");
    }
}
