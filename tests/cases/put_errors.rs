//! Tests of failed file writes: the old file stays intact, no temporary file is left, and the error
//! gives the cause.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::process::{Command, Output};

use tempfile::TempDir;

use super::put::{SHELLS, assert_success, run, run_command};

const PUT: &str = "hac_put \"$target\" 0640 \"$me\" \"$mine\"";

fn failure_stderr(output: &Output) -> String {
    assert!(!output.status.success(), "it went well");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Runs a script in a mount namespace in which `$there` is a 64 KiB file system that contains the
/// file `$target`.
fn run_on_small_fs(shell: &str, dir: &TempDir, script: &str) -> Output {
    let is_root = fs::metadata(dir.path()).unwrap().uid() == 0;
    let mut command = Command::new("unshare");
    command.args([if is_root { "-m" } else { "-rm" }, shell, "-s"]);
    let mount_point = dir.path().join("small");
    fs::create_dir(&mount_point).unwrap();
    let mount_point = mount_point.display();
    let text = format!(
        "there={mount_point} target={mount_point}/x.conf\nmount -t tmpfs -o size=64k,nr_inodes=5 none $there\n\
         echo old >$target\n{script}\nls -A $there >&2\ncat $target >&2\nexit 1"
    );
    run_command(&mut command, dir.path(), &text)
}

#[test]
fn a_full_file_system_keeps_the_old_file() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let script = format!("head -c 100000 /dev/zero | tr '\\0' x | {{ {PUT} || :; }}");
        let stderr = failure_stderr(&run_on_small_fs(shell, &dir, &script));
        let end = format!("{} is full (0 KiB free); free up space on it\nx.conf\nold\n", "small");
        assert!(stderr.ends_with(&end), "{stderr}");
        assert!(stderr.contains("x.conf was not written and is unchanged: the file system on "), "{stderr}");
    }
}

#[test]
fn a_new_file_that_does_not_fit_leaves_nothing_behind() {
    let dir = tempfile::tempdir().unwrap();
    let script = format!("head -c 100000 /dev/zero | (target=$there/new; {PUT} || :)");
    let stderr = failure_stderr(&run_on_small_fs("dash", &dir, &script));
    assert!(stderr.ends_with("is full (0 KiB free); free up space on it\nx.conf\nold\n"), "{stderr}");
}

/// A Python script that sets a default ACL in the kernel's format. Its entries are the owner, user
/// 65534, the group, the mask and others.
const DEFAULT_ACL: &str = "import os, struct, sys
rows = [(1, 7, -1), (2, 7, 65534), (4, 0, -1), (16, 7, -1), (32, 0, -1)]
acl = struct.pack(\"<I\", 2) + b\"\".join(struct.pack(\"<HHi\", *row) for row in rows)
os.setxattr(sys.argv[1], \"system.posix_acl_default\", acl)";

#[test]
fn a_new_file_does_not_inherit_the_default_acl() {
    let dir = tempfile::tempdir().unwrap();
    let script = format!(
        "cd $HAC_TMP; python3 -c '{DEFAULT_ACL}' .; target=$PWD/ours; : >plain; echo new | {PUT}
         ls -l ours plain | cut -c1-11"
    );
    let output = run("dash", dir.path(), &script);
    assert_success(&output);
    assert_eq!(String::from_utf8_lossy(&output.stdout), "-rw-r----- \n-rw-rw----+\n");
}

#[test]
fn a_file_system_without_inodes_keeps_the_old_file() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let script = format!("touch $there/1 $there/2 $there/3; echo new | {{ {PUT} || :; }}");
        let stderr = failure_stderr(&run_on_small_fs(shell, &dir, &script));
        assert!(
            stderr.contains("small has no free inodes; remove files from it\n1\n2\n3\nx.conf\nold\n"),
            "{stderr}"
        );
    }
}

#[test]
fn a_read_only_file_system_is_reported() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let script = format!("mount -o remount,ro $there; echo new | {{ {PUT} || :; }}");
        let stderr = failure_stderr(&run_on_small_fs(shell, &dir, &script));
        assert!(
            stderr.contains("small is read-only; check dmesg for the cause, then remount it\n"),
            "{stderr}"
        );
        assert!(stderr.ends_with("x.conf\nold\n"), "{stderr}");
    }
}

#[test]
fn a_write_fails_without_space_for_the_previous_content() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let script = format!(
            "HAC_STATE=$there/state; target={}/x.conf; head -c 70000 /dev/zero >$target; echo new | {{ {PUT} || :; }}
             find $there -type f -size +0 >&2; stat -c %s $target >&2; exit 1",
            dir.path().display()
        );
        let stderr = failure_stderr(&run_on_small_fs(shell, &dir, &script));
        assert!(stderr.contains("was not written and is unchanged: the file system on"), "{stderr}");
        assert!(stderr.ends_with("small/x.conf\n70000\n"), "{stderr}");
    }
}

#[test]
fn what_cannot_be_changed_is_named() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("x.conf");
        fs::write(&target, "old").unwrap();
        let script = format!(
            "target={}; mv() {{ case $* in */state/*) command mv \"$@\" ;; *) return 1 ;; esac; }}
             lsattr() {{ echo '----i---------e------- ./x.conf'; }}\necho new | {PUT}",
            target.display()
        );
        let stderr = failure_stderr(&run(shell, dir.path(), &script));
        assert!(
            stderr.ends_with("is immutable; check with lsattr and clear the flag with chattr -i\n"),
            "{stderr}"
        );
        assert_eq!(fs::read_to_string(&target).unwrap(), "old");
        assert!(!dir.path().join(".x.conf.hacluster").exists());
    }
}

#[test]
fn the_mode_ignores_the_umask_and_leftovers_are_removed() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("x.conf");
        fs::write(dir.path().join(".x.conf.hacluster"), "half a secr").unwrap();
        let script = format!("target={}; umask 000; echo new | {PUT}", target.display());
        assert_success(&run(shell, dir.path(), &script));
        assert_eq!(fs::metadata(&target).unwrap().permissions().mode() & 0o7777, 0o640);
        assert!(!dir.path().join(".x.conf.hacluster").exists());
    }
}

#[test]
fn symlinks_in_the_path_are_followed_only_in_trusted_directories() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let (ours, open) = (dir.path().join("ours"), dir.path().join("open"));
        for at in [&ours, &open] {
            fs::create_dir(at).unwrap();
            fs::create_dir(at.join("real")).unwrap();
            symlink("real", at.join("link")).unwrap();
        }
        fs::set_permissions(&open, fs::Permissions::from_mode(0o777)).unwrap();
        let put = |at: &str| {
            let target = dir.path().join(at).display().to_string();
            run(shell, dir.path(), &format!("target={target}\necho new | {PUT}"))
        };
        assert_success(&put("ours/link/x.conf"));
        assert_success(&put("ours//real/y.conf"));
        assert_success(&put("open/real/x.conf"));
        assert!(ours.join("real/x.conf").exists());
        let refused = failure_stderr(&put("open/link/y.conf"));
        let expected = format!("because other users can modify {}; specify the target path", open.display());
        assert!(refused.contains(&expected), "{refused}");
        assert!(!open.join("real/y.conf").exists());
        let drop = |at: &str| run(shell, dir.path(), &format!("hac_drop {}", dir.path().join(at).display()));
        assert!(failure_stderr(&drop("open/link/x.conf")).contains("other users can modify"));
        assert!(open.join("real/x.conf").exists());
        assert_success(&drop("open/real/x.conf"));
        assert!(!open.join("real/x.conf").exists());
        if fs::metadata(dir.path()).unwrap().uid() == 0 {
            chown(&ours, Some(65534), None).unwrap();
            assert!(
                failure_stderr(&put("ours/link/y.conf")).contains("refusing to write through symbolic link")
            );
        }
    }
}
