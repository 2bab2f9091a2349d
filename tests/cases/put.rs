//! Tests of `hac_put` and other prelude functions on real files, and helpers that run a script with
//! the prelude.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use hacluster::base::shell::quote;
use hacluster::playbook::resource::{PRELUDE, Wait};
use tempfile::TempDir;

pub(super) const SHELLS: [&str; 2] = ["dash", "bash"];

/// Runs a script after the prelude, with the state, runtime and unit directories inside `dir`.
pub(super) fn run(shell: &str, dir: &Path, script: &str) -> Output {
    run_command(Command::new(shell).arg("-s"), dir, script)
}

pub(super) fn run_command(command: &mut Command, dir: &Path, script: &str) -> Output {
    let variables = [("HAC_STATE", "state"), ("HAC_RUNTIME", "run"), ("HAC_UNITS", "units"), ("HAC_TMP", "")];
    let mut child = command
        .envs(variables.map(|(name, subdir)| (name, dir.join(subdir))))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let text = format!("{PRELUDE}\nme=$(id -un) mine=$(id -gn)\n(\nset -eu\n{script}\n)\n");
    child.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
    child.wait_with_output().unwrap()
}

fn quoted_target(dir: &TempDir) -> String {
    quote(dir.path().join("a file.conf").to_str().unwrap())
}

fn put_script(dir: &TempDir, content: &str, rest: &str) -> String {
    format!("printf %s {} | hac_put {} 0640 \"$me\" \"$mine\" {rest}", quote(content), quoted_target(dir))
}

fn file_names(dir: &TempDir) -> Vec<String> {
    let mut names: Vec<String> = fs::read_dir(dir.path())
        .unwrap()
        .map(|e| e.unwrap().file_name().into_string().unwrap())
        .filter(|name| name != "state")
        .collect();
    names.sort();
    names
}

pub(super) fn assert_success(output: &Output) {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn a_file_gets_its_content_mode_and_owner() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("a file.conf");
        assert_success(&run(shell, dir.path(), &put_script(&dir, "no newline", "")));
        assert_eq!(fs::read_to_string(&target).unwrap(), "no newline");
        assert_eq!(fs::metadata(&target).unwrap().permissions().mode() & 0o7777, 0o640);
        if fs::metadata(dir.path()).unwrap().uid() == 0 {
            let script = format!("printf x | hac_put {} 4750 nobody nogroup", quoted_target(&dir));
            assert_success(&run(shell, dir.path(), &script));
            let found = fs::metadata(&target).unwrap();
            assert_eq!((found.uid(), found.permissions().mode() & 0o7777), (65534, 0o4750));
        }
        assert_eq!(file_names(&dir), ["a file.conf"]);
    }
}

#[test]
fn a_new_file_keeps_its_exact_content_and_setuid_bit() {
    for content in ["", "0", "ä\r\n\n"] {
        let dir = tempfile::tempdir().unwrap();
        let is_root = fs::metadata(dir.path()).unwrap().uid() == 0;
        let owner = if is_root { "me=nobody mine=nogroup" } else { "" };
        let put = put_script(&dir, content, "").replace("0640", "4750");
        assert_success(&run("dash", dir.path(), &format!("{owner}\n{put}")));
        let target = dir.path().join("a file.conf");
        let found = fs::metadata(&target).unwrap();
        assert_eq!((fs::read_to_string(target).unwrap().as_str(), found.mode() & 0o7777), (content, 0o4750));
        assert_eq!((found.uid(), found.gid()) == (65534, 65534), is_root);
    }
}

#[test]
fn a_large_file_is_written() {
    // A program argument is limited to 128 KiB, so this works only because `printf` is a builtin.
    let content = "0123456789abcde\n".repeat(64 * 1024);
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        assert_success(&run(shell, dir.path(), &put_script(&dir, &content, "")));
        assert_eq!(fs::read_to_string(dir.path().join("a file.conf")).unwrap(), content);
    }
}

#[test]
fn content_that_fails_validation_keeps_the_old_file() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("a file.conf");
        fs::write(&target, "good").unwrap();
        let check = quote("grep -q good %s && test $(stat -c %%a %s) = 640");
        let refused = run(shell, dir.path(), &put_script(&dir, "bad", &check.replace("%%", "%")));
        assert!(!refused.status.success());
        assert!(
            String::from_utf8_lossy(&refused.stderr).contains("validation command rejected the new content")
        );
        assert_eq!(fs::read_to_string(&target).unwrap(), "good");
        assert_eq!(file_names(&dir), ["a file.conf"]);
        assert_success(&run(shell, dir.path(), &put_script(&dir, "good too", &quote("grep -q good %s"))));
        assert_eq!(fs::read_to_string(&target).unwrap(), "good too");
    }
}

#[test]
fn the_content_from_before_the_run_is_kept() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("a file.conf");
        fs::write(&target, "zero").unwrap();
        let twice = format!("HAC_RUN=r1\n{}\n{}", put_script(&dir, "one", ""), put_script(&dir, "two", ""));
        assert_success(&run(shell, dir.path(), &twice));
        let previous = dir.path().join("state/previous");
        let kept = format!("{}/r1{}", previous.display(), target.display());
        assert_eq!(fs::read_to_string(kept).unwrap(), "zero");
        assert_eq!(fs::metadata(previous).unwrap().permissions().mode() & 0o7777, 0o700);
        assert_eq!(fs::read_to_string(&target).unwrap(), "two");
    }
}

#[test]
fn previous_contents_of_ten_runs_are_kept() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        for run_number in 10..23 {
            let again = format!("HAC_RUN=r{run_number}\n{}", put_script(&dir, &run_number.to_string(), ""));
            assert_success(&run(shell, dir.path(), &again));
        }
        let previous = fs::read_dir(dir.path().join("state/previous")).unwrap();
        let mut kept: Vec<String> =
            previous.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        kept.sort();
        // Only the file backups of the last ten runs remain.
        let expected: Vec<String> = (13..23).map(|number| format!("r{number}")).collect();
        assert_eq!(kept, expected, "{shell}");
    }
}

/// An `apt-get` stub that lists the packages of a simulated removal and records a real one.
const APT: &str = "#!/bin/sh
case \" $* \" in
*' -s '*) printf 'Remv %s [1]\\n' game libapp ;;
*) echo \"$*\" >\"$HAC_STATE.done\" ;;
esac
";

#[test]
fn a_package_is_removed_only_if_its_dependents_may_be_removed() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let (done, apt) = (dir.path().join("state.done"), dir.path().join("apt-get"));
        fs::write(&apt, APT).unwrap();
        fs::set_permissions(&apt, fs::Permissions::from_mode(0o755)).unwrap();
        let path = format!("PATH={}:$PATH", quote(dir.path().to_str().unwrap()));
        let refused = run(shell, dir.path(), &format!("{path}\nhac_remove libapp app"));
        assert!(!refused.status.success());
        let stderr = String::from_utf8_lossy(&refused.stderr);
        assert!(stderr.contains("libapp was not removed: its removal would also remove game"), "{stderr}");
        assert!(!done.exists());
        fs::write(&apt, APT.replace("printf 'Remv", "exit 100; printf 'Remv")).unwrap();
        let unknown = run(shell, dir.path(), &format!("{path}\nhac_remove libapp game app"));
        assert!(!unknown.status.success() && !done.exists(), "the simulation failed");
        fs::write(&apt, APT).unwrap();
        assert_success(&run(shell, dir.path(), &format!("{path}\nhac_remove libapp game app")));
        assert!(fs::read_to_string(&done).unwrap().ends_with("remove libapp\n"));
    }
}

#[test]
fn a_symlink_is_replaced_and_its_target_is_unchanged() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let (target, other) = (dir.path().join("a file.conf"), dir.path().join("other"));
        for at in [&other, &dir.path().join("nowhere"), &dir.path().to_path_buf()] {
            fs::write(&other, "theirs").unwrap();
            let _ = fs::remove_file(&target);
            symlink(at, &target).unwrap();
            assert_success(&run(shell, dir.path(), &put_script(&dir, "ours", "")));
            assert!(fs::symlink_metadata(&target).unwrap().is_file());
            assert_eq!(fs::read_to_string(&target).unwrap(), "ours");
            assert_eq!(fs::read_to_string(&other).unwrap(), "theirs");
        }
        assert_eq!(file_names(&dir), ["a file.conf", "other"]);
    }
}

#[test]
fn a_directory_at_the_target_or_a_missing_parent_is_refused() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("a file.conf")).unwrap();
        let refused = run(shell, dir.path(), &put_script(&dir, "x", ""));
        assert!(!refused.status.success());
        assert!(String::from_utf8_lossy(&refused.stderr).contains("is a directory and was not replaced"));
        assert_eq!(file_names(&dir), ["a file.conf"]);
        let nowhere = format!("printf x | hac_put {}/none/x 0644 \"$me\" \"$mine\"", dir.path().display());
        assert!(!run(shell, dir.path(), &nowhere).status.success());
        assert_eq!(file_names(&dir), ["a file.conf"]);
    }
}

#[test]
fn a_pending_action_only_escalates_until_it_is_cleared() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let marker = dir.path().join("state/debt/x.service");
        let mark_pending =
            |action: &str| assert_success(&run(shell, dir.path(), &format!("hac_owe x.service {action}")));
        mark_pending("reload");
        assert_eq!(fs::read_to_string(&marker).unwrap(), "reload\n");
        mark_pending("restart");
        mark_pending("reload");
        assert_eq!(fs::read_to_string(&marker).unwrap(), "restart\n");
        assert_eq!(fs::read_dir(marker.parent().unwrap()).unwrap().count(), 1);
        assert_success(&run(shell, dir.path(), "hac_paid x.service"));
        assert!(!marker.exists());
    }
}

#[test]
fn a_check_that_hangs_does_not_outlive_the_deadline() {
    let dir = tempfile::tempdir().unwrap();
    let start = Instant::now();
    let late = run("dash", dir.path(), Wait::script("sleep 60", 1, 1).expose());
    assert!(!late.status.success());
    assert!(start.elapsed() < Duration::from_secs(10));
    assert_success(&run("dash", dir.path(), Wait::script("true", 2, 5).expose()));
}
