//! Tests of changes that are rolled back unless they are confirmed, either by a timer or at the
//! next boot after a power cut at any point.

use std::fs;
use std::os::unix::fs::symlink;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::put::{SHELLS, assert_success, run, run_command};
use super::rollback::{UNIT_STUBS, read_file, run_with_unit, unit_dir};

/// Arms a one-second rollback timer, whose script loads the same prelude as the test.
const ARM: &str = "hac_arm id1 1 <<END\n. $here/prelude\n\
                   systemctl() { echo \"\\$*\" >>$here/calls; }\nhac_revert \"\\$@\"\nEND\n";

/// Disables `sync`, so that a slow disk cannot delay the change past the timer, and restores the
/// real `sleep`.
const SKIP_SYNC: &str = "sync() { :; }; unset -f sleep;";

fn dir_with_prelude() -> tempfile::TempDir {
    let temp_dir = unit_dir("active");
    fs::write(temp_dir.path().join("prelude"), hacluster::playbook::resource::PRELUDE).unwrap();
    temp_dir
}

#[test]
fn an_unconfirmed_change_is_rolled_back_by_the_timer() {
    for shell in SHELLS {
        let temp_dir = dir_with_prelude();
        let dir = temp_dir.path();
        let change = format!("{SKIP_SYNC} hac_owe x.service reload; {ARM}put a.conf new; put b.conf new");
        assert!(run_with_unit(shell, dir, &change).1);
        assert_eq!(read_file(dir, "a.conf"), "new");
        let start = Instant::now();
        while read_file(dir, "a.conf") != "good"
            || dir.join("b.conf").exists()
            || !read_file(dir, "calls").contains("or-restart")
        {
            assert!(start.elapsed() < Duration::from_secs(10), "{}", read_file(dir, "calls"));
            sleep(Duration::from_millis(20));
        }
        assert!(read_file(dir, "calls").contains("reload-or-restart x.service"));
        assert_eq!(run_with_unit(shell, dir, "hac_confirm id1").0, "reverted\n");
    }
}

#[test]
fn a_confirmed_change_is_kept() {
    for shell in SHELLS {
        let temp_dir = dir_with_prelude();
        let dir = temp_dir.path();
        // Fire the timer by hand, so that the result does not depend on the speed of the machine.
        let change = format!("{SKIP_SYNC} setsid() {{ :; }}; {ARM}put a.conf new");
        assert!(run_with_unit(shell, dir, &change).1);
        assert_success(&run(shell, dir, "cp \"$HAC_STATE/undo/.guard/revert.sh\" \"$HAC_STATE/timer.sh\""));
        assert_eq!(run_with_unit(shell, dir, "hac_confirm id2").0, "nothing\n");
        assert_eq!(run_with_unit(shell, dir, "hac_confirm id1").0, "confirmed\n");
        assert!(run_with_unit(shell, dir, "sh \"$HAC_STATE/timer.sh\" id1").1);
        assert_eq!(read_file(dir, "a.conf"), "new");
        assert_success(&run(shell, dir, "test ! -e \"$HAC_STATE/undo/.guard\""));
    }
}

/// Shell stubs for a systemd host whose rollback timer never fires. They count the commands that
/// modify or sync the disk, and simulate a power cut at command number `$cut`.
const POWER_CUT_STUBS: &str = r#"
here=${HAC_STATE%/state} PATH=$here/bin:$PATH
hac_systemd() { :; }
tick() {
    echo x >>"$here/ticks"
    [ "$(wc -l <"$here/ticks")" != "$cut" ] || kill -9 0
}
sync() { tick; }
hac_durable() { tick; }
mv() { tick; command mv "$@"; }
rm() { tick; command rm "$@"; }
ln() { tick; command ln "$@"; }
cp() { tick; command cp "$@"; }
mkdir() { tick; command mkdir "$@"; }
install() { tick; command install "$@"; }
"#;
const CHANGE: &str = "hac_owe x.service reload; ";
const PUT: &str = "put a.conf new; put b.conf new";
const LINK: &str = "units/sysinit.target.wants/hacluster-revert.service";

fn systemd_host_dir() -> tempfile::TempDir {
    let temp_dir = dir_with_prelude();
    for name in ["bin", "units"] {
        fs::create_dir(temp_dir.path().join(name)).unwrap();
    }
    symlink("/bin/true", temp_dir.path().join("bin/systemd-run")).unwrap();
    temp_dir
}

/// Runs a script with a power cut at disk command number `cut`, or without one if `cut` is 0.
/// Returns the output and whether the script finished.
fn run_until_power_cut(dir: &Path, cut: usize, script: &str) -> (String, bool) {
    let _ = fs::remove_file(dir.join("ticks"));
    let mut dash = Command::new("dash");
    let output = run_command(
        dash.arg("-s").process_group(0),
        dir,
        &format!("cut={cut}\n{UNIT_STUBS}\n{POWER_CUT_STUBS}\n{script}"),
    );
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() || output.status.signal() == Some(9), "{stderr}");
    (String::from_utf8_lossy(&output.stdout).into_owned(), output.status.success())
}

/// Simulates a boot: empties `/run` and runs the rollback unit if it is enabled, with a power cut
/// at disk command number `cut`. Returns whether the boot finished.
fn boot(dir: &Path, cut: usize) -> bool {
    let _ = fs::remove_dir_all(dir.join("run"));
    let Ok(unit) = fs::read_to_string(dir.join(LINK)) else { return true };
    let script_path = unit.lines().find_map(|line| line.strip_prefix("ExecStart=/bin/sh ")).unwrap();
    assert!(unit.contains(&format!("\nConditionPathExists=!{}/run\n", dir.display())), "{unit}");
    if !Path::new(script_path).exists() {
        return true;
    }
    run_until_power_cut(dir, cut, &format!("set +e\n. {script_path}")).1
}

fn assert_rolled_back(dir: &Path) {
    assert_eq!((read_file(dir, "a.conf"), read_file(dir, "b.conf")), ("good".into(), "(none)".into()));
    assert!(fs::symlink_metadata(dir.join(LINK)).is_err());
    assert!(!read_file(dir, "calls").contains("or-restart"), "units read it as they start");
}

/// Calls `check` with each power cut position until it returns true, and asserts that more than
/// `minimum` positions were tried.
fn for_each_power_cut(minimum: usize, check: impl Fn(usize) -> bool) {
    let count = (1..200).find(|number| check(*number)).unwrap();
    assert!(count > minimum, "{count}");
}

#[test]
fn a_power_cut_during_a_change_rolls_back_at_boot() {
    for_each_power_cut(15, |number| {
        let temp_dir = systemd_host_dir();
        let dir = temp_dir.path();
        let finished = run_until_power_cut(dir, number, &format!("{CHANGE}{ARM}{PUT}")).1;
        assert!(boot(dir, 0));
        assert_rolled_back(dir);
        if finished {
            assert!(!dir.join("units/hacluster-revert.service").exists());
            assert!(!dir.join("state/debt/x.service").exists(), "the start clears the marker");
            assert_eq!(run_with_unit("dash", dir, "hac_confirm id1").0, "reverted\n");
        }
        finished
    });
}

#[test]
fn a_power_cut_during_the_rollback_resumes_at_the_next_boot() {
    for_each_power_cut(8, |number| {
        let temp_dir = systemd_host_dir();
        let dir = temp_dir.path();
        assert!(run_until_power_cut(dir, 0, &format!("{CHANGE}{ARM}{PUT}")).1);
        let finished = boot(dir, number);
        assert!(boot(dir, 0));
        assert_rolled_back(dir);
        finished
    });
}

#[test]
fn a_power_cut_during_confirmation_keeps_all_or_nothing() {
    for_each_power_cut(3, |number| {
        let temp_dir = systemd_host_dir();
        let dir = temp_dir.path();
        assert!(run_until_power_cut(dir, 0, &format!("{CHANGE}{ARM}{PUT}")).1);
        let (stdout, finished) = run_until_power_cut(dir, number, "hac_confirm id1");
        assert!(boot(dir, 0));
        if read_file(dir, "a.conf") == "good" {
            assert_eq!(stdout, "");
            assert_rolled_back(dir);
        } else {
            assert_eq!((read_file(dir, "a.conf"), read_file(dir, "b.conf")), ("new".into(), "new".into()));
            assert!(fs::symlink_metadata(dir.join(LINK)).is_err());
        }
        finished
    });
}
