//! Tests of bulk operations, in which one process creates many files and directories or starts many
//! units.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::path::Path;

use hacluster::resource::BulkOp;
use hacluster::secret::Secret;

use super::put::{SHELLS, run};

/// Returns the script that creates the given entries below `dir`. An entry without content is a
/// directory.
pub(super) fn bulk_create_script(dir: &Path, entries: &[(&str, Option<&str>)]) -> String {
    let paths: Vec<String> = entries.iter().map(|(name, _)| format!("{}/{name}", dir.display())).collect();
    let contents: Vec<Option<Secret>> = entries.iter().map(|(_, content)| content.map(Secret::new)).collect();
    let operations = paths.iter().zip(&contents);
    let operations: Vec<BulkOp<'_>> = operations
        .map(|(path, content)| BulkOp::Create([path, "2750", "OWNER", "GROUP"], content.as_ref()))
        .collect();
    BulkOp::script(&operations).expose().replace("OWNER GROUP", "\"$me\" \"$mine\"")
}

fn stdout_of(shell: &str, dir: &Path, script: &str) -> String {
    String::from_utf8_lossy(&run(shell, dir, script).stdout).into_owned()
}

#[test]
fn files_and_directories_are_created_by_one_process() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let entries = [("a", Some("")), ("in", None), ("in/b c", Some("ä\n\n")), ("d", Some("0"))];
        let only_perl = "mkdir $HAC_STATE; ln -s $(command -v perl) $HAC_STATE; PATH=$HAC_STATE";
        assert_eq!(
            stdout_of(
                shell,
                dir.path(),
                &format!("{only_perl}\n{}", bulk_create_script(dir.path(), &entries))
            ),
            "...."
        );
        for (name, content) in entries {
            let path = dir.path().join(name);
            assert_eq!(fs::metadata(&path).unwrap().mode() & 0o7777, 0o2750, "{name}");
            assert_eq!(fs::read_to_string(path).ok().as_deref(), content);
        }
    }
}

#[test]
fn bulk_creation_stops_at_a_symlink_or_an_existing_file() {
    for unusual in [("link/b", Some("x")), ("link", None), ("link", Some("x")), ("there", Some("x"))] {
        let (dir, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        symlink(other.path(), dir.path().join("link")).unwrap();
        fs::write(dir.path().join("there"), "theirs").unwrap();
        let before = fs::metadata(other.path()).unwrap().mode();
        let script = bulk_create_script(dir.path(), &[("a", Some("1")), unusual, ("c", Some("3"))]);
        assert_eq!(stdout_of("dash", dir.path(), &script), ".", "{unusual:?}");
        assert_eq!(fs::read_to_string(dir.path().join("there")).unwrap(), "theirs");
        assert_eq!(fs::metadata(other.path()).unwrap().mode(), before);
        assert!(!dir.path().join("c").exists() && fs::read_dir(other.path()).unwrap().count() == 0);
    }
}

/// The process that sends the contents can be killed midway.
#[test]
fn a_truncated_content_creates_no_file() {
    let dir = tempfile::tempdir().unwrap();
    let script = bulk_create_script(dir.path(), &[("a", Some("one")), ("b", Some("two"))]);
    assert_eq!(stdout_of("dash", dir.path(), &script.replace(" | ", " | head -c 6 | ")), ".");
    assert!(!dir.path().join("b").exists());
}

/// A `systemctl` stub for which the unit `bad` fails. Tests replace `STATES` with the unit
/// properties before the start.
const SYSTEMD: &str = r#"mkdir -p "$HAC_RUNTIME" "$HAC_STATE/debt"; echo restart >"$HAC_STATE/debt/good"
systemctl() {
    case $* in
    'show -p ActiveState --value bad') echo failed ;;
    'show -p ActiveState --value good') echo active ;;
    show*) echo STATES ;;
    *) echo "$*" >>"$HAC_TMP/calls"; case $* in *bad*) return 1 ;; esac ;;
    esac
}
journalctl() { :; }
"#;

/// Runs a script and returns its output, followed by the `systemctl` calls, the units to enable and
/// the pending restarts.
fn run_with_systemd_stub(states: &str, script: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    let rest =
        "cat \"$HAC_TMP/calls\" \"$HAC_RUNTIME/enable\" || :; ls \"$HAC_STATE/debt\" | sed 's/^/owes /'";
    stdout_of(
        "dash",
        dir.path(),
        &format!("{}{script} || :\necho\n{rest}", SYSTEMD.replace("STATES", states)),
    )
}

#[test]
fn inactive_units_are_started_by_one_call() {
    let script = "hac_start_all other good other";
    assert_eq!(run_with_systemd_stub("ActiveState=inactive", script), "..\nstart good other\nother\n");
    for moved in ["ActiveState=inactive ActiveState=active", "UnitFileState=enabled", ""] {
        assert_eq!(run_with_systemd_stub(moved, script), "\nowes good\n", "{moved}");
    }
}

#[test]
fn a_unit_that_fails_in_a_bulk_start_is_reported_and_not_retried() {
    let steps = "(hac_start_all '' good bad) || hac_act start bad";
    assert_eq!(
        run_with_systemd_stub("ActiveState=inactive", steps),
        "bad is unhealthy after its start\n\nstart good bad\n"
    );
}
