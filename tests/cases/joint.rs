//! Tests of bulk operations, in which one process creates many files and directories or starts many
//! units.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::path::Path;

use hacluster::resource::Joint;
use hacluster::secret::Secret;

use super::put::{SHELLS, run};

/// Returns the script that creates the given entries below `dir`. An entry without content is a
/// directory.
pub(super) fn creates(folder: &Path, all: &[(&str, Option<&str>)]) -> String {
    let paths: Vec<String> = all.iter().map(|(name, _)| format!("{}/{name}", folder.display())).collect();
    let contents: Vec<Option<Secret>> = all.iter().map(|(_, content)| content.map(Secret::new)).collect();
    let joints = paths.iter().zip(&contents);
    let joints: Vec<Joint<'_>> = joints
        .map(|(path, content)| Joint::Create([path, "2750", "OWNER", "GROUP"], content.as_ref()))
        .collect();
    Joint::script(&joints).expose().replace("OWNER GROUP", "\"$me\" \"$mine\"")
}

fn said(shell: &str, folder: &Path, script: &str) -> String {
    String::from_utf8_lossy(&run(shell, folder, script).stdout).into_owned()
}

#[test]
fn files_and_directories_take_one_process() {
    for shell in SHELLS {
        let folder = tempfile::tempdir().unwrap();
        let all = [("a", Some("")), ("in", None), ("in/b c", Some("ä\n\n")), ("d", Some("0"))];
        let only_perl = "mkdir $HAC_STATE; ln -s $(command -v perl) $HAC_STATE; PATH=$HAC_STATE";
        assert_eq!(
            said(shell, folder.path(), &format!("{only_perl}\n{}", creates(folder.path(), &all))),
            "...."
        );
        for (name, content) in all {
            let path = folder.path().join(name);
            assert_eq!(fs::metadata(&path).unwrap().mode() & 0o7777, 0o2750, "{name}");
            assert_eq!(fs::read_to_string(path).ok().as_deref(), content);
        }
    }
}

#[test]
fn it_stops_at_a_link_and_at_a_file_that_is_there() {
    for unusual in [("link/b", Some("x")), ("link", None), ("link", Some("x")), ("there", Some("x"))] {
        let (folder, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        symlink(other.path(), folder.path().join("link")).unwrap();
        fs::write(folder.path().join("there"), "theirs").unwrap();
        let before = fs::metadata(other.path()).unwrap().mode();
        let script = creates(folder.path(), &[("a", Some("1")), unusual, ("c", Some("3"))]);
        assert_eq!(said("dash", folder.path(), &script), ".", "{unusual:?}");
        assert_eq!(fs::read_to_string(folder.path().join("there")).unwrap(), "theirs");
        assert_eq!(fs::metadata(other.path()).unwrap().mode(), before);
        assert!(!folder.path().join("c").exists() && fs::read_dir(other.path()).unwrap().count() == 0);
    }
}

/// The process that sends the contents can be killed midway.
#[test]
fn half_a_content_gets_no_name() {
    let folder = tempfile::tempdir().unwrap();
    let script = creates(folder.path(), &[("a", Some("one")), ("b", Some("two"))]);
    assert_eq!(said("dash", folder.path(), &script.replace(" | ", " | head -c 6 | ")), ".");
    assert!(!folder.path().join("b").exists());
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
fn started(states: &str, script: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let rest =
        "cat \"$HAC_TMP/calls\" \"$HAC_RUNTIME/enable\" || :; ls \"$HAC_STATE/debt\" | sed 's/^/owes /'";
    said("dash", folder.path(), &format!("{}{script} || :\necho\n{rest}", SYSTEMD.replace("STATES", states)))
}

#[test]
fn inactive_units_start_by_one_call() {
    let all = "hac_start_all other good other";
    assert_eq!(started("ActiveState=inactive", all), "..\nstart good other\nother\n");
    for moved in ["ActiveState=inactive ActiveState=active", "UnitFileState=enabled", ""] {
        assert_eq!(started(moved, all), "\nowes good\n", "{moved}");
    }
}

#[test]
fn a_unit_that_failed_with_others_is_named_and_not_started_again() {
    let steps = "(hac_start_all '' good bad) || hac_act start bad";
    assert_eq!(started("ActiveState=inactive", steps), "bad is not well after its start\n\nstart good bad\n");
}
