//! Tests of file operations in directories that other users can write to, while another process
//! plants symlinks and swaps names.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use hacluster::base::shell::quote;
use tempfile::TempDir;

use super::put::{SHELLS, assert_success, run};

/// A world-writable directory `open`, and a directory `victim` with a file that no operation in
/// `open` may change.
struct SharedDirFixture {
    dir: TempDir,
    open: PathBuf,
    victim: PathBuf,
    file: PathBuf,
}

const VICTIM_DIR_MODE: u32 = 0o2711;
const VICTIM_FILE_MODE: u32 = 0o604;

impl SharedDirFixture {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (open, victim) = (dir.path().join("open"), dir.path().join("victim"));
        let file = victim.join("file");
        fs::create_dir(&open).unwrap();
        fs::create_dir(&victim).unwrap();
        fs::write(&file, "theirs").unwrap();
        chmod(&open, 0o777);
        chmod(&victim, VICTIM_DIR_MODE);
        chmod(&file, VICTIM_FILE_MODE);
        Self { dir, open, victim, file }
    }

    fn run(&self, shell: &str, script: &str) -> (bool, String) {
        let (open, victim) = (quote(self.open.to_str().unwrap()), quote(self.victim.to_str().unwrap()));
        let output = run(shell, self.dir.path(), &format!("open={open} victim={victim}\n{script}"));
        (output.status.success(), String::from_utf8_lossy(&output.stderr).into_owned())
    }

    /// Asserts that a script succeeds.
    fn assert_succeeds(&self, shell: &str, script: &str) {
        let (succeeded, stderr) = self.run(shell, script);
        assert!(succeeded, "{shell}: {script}: {stderr}");
    }

    /// Asserts that a script fails with the `expected` message and leaves the `victim` directory
    /// untouched.
    fn assert_refused(&self, shell: &str, script: &str, expected: &str) {
        let (succeeded, stderr) = self.run(shell, script);
        assert!(!succeeded && stderr.contains(expected), "{shell}: {script}: {stderr}");
        self.assert_untouched(script);
    }

    /// Asserts that the `victim` directory is unchanged and that no scratch directory is left in
    /// `open`.
    fn assert_untouched(&self, script: &str) {
        assert_eq!(mode(&self.victim), VICTIM_DIR_MODE, "{script}");
        assert_eq!(mode(&self.file), VICTIM_FILE_MODE, "{script}");
        assert_eq!(fs::read_to_string(&self.file).unwrap(), "theirs", "{script}");
        assert_eq!(file_names(&self.victim), ["file"], "{script}");
        assert!(file_names(&self.open).iter().all(|name| !name.ends_with(".hacluster")), "{script}");
    }
}

fn chmod(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
}

fn mode(path: &Path) -> u32 {
    fs::symlink_metadata(path).unwrap().permissions().mode() & 0o7777
}

fn file_names(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).unwrap();
    let mut names: Vec<String> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

#[test]
fn a_directory_is_created_with_its_parents() {
    for shell in SHELLS {
        let fixture = SharedDirFixture::new();
        fixture.assert_succeeds(shell, "umask 027; hac_folder \"$open/a/b c/\" 02750 \"$me\" \"$mine\"");
        assert_eq!((mode(&fixture.open.join("a")), mode(&fixture.open.join("a/b c"))), (0o755, 0o2750));
        // With a four-digit mode, `chmod` would keep the directory's setgid bit.
        fixture.assert_succeeds(shell, "hac_folder \"$open/a/b c\" 00700 \"$me\" \"$mine\"");
        assert_eq!(mode(&fixture.open.join("a/b c")), 0o700);
        fixture.assert_succeeds(shell, "hac_rmdir \"$open/a/b c\"");
        fs::write(fixture.open.join("a/x"), "").unwrap();
        fixture.assert_refused(shell, "hac_rmdir \"$open/a\"", "not empty");
        fixture.assert_succeeds(
            shell,
            "hac_erase \"$open/a\"; hac_erase \"$open/a\"; hac_erase \"$open/none/x\"",
        );
        assert_eq!(file_names(&fixture.open), [""; 0]);
    }
}

#[test]
fn planted_links_are_not_followed() {
    for shell in SHELLS {
        let fixture = SharedDirFixture::new();
        symlink(&fixture.victim, fixture.open.join("link")).unwrap();
        symlink(&fixture.file, fixture.open.join("name")).unwrap();
        let owner = "\"$me\" \"$mine\"";
        fixture.assert_refused(shell, &format!("hac_folder $open/link 00700 {owner}"), "nothing was changed");
        for step in [
            format!("hac_folder $open/link/new 00700 {owner}"),
            format!("hac_folder $open/link/new/more 00700 {owner}"),
            format!("hac_own $open/link/file 0600 {owner}"),
            "hac_erase $open/link/file".to_owned(),
            "hac_rmdir $open/link/new".to_owned(),
            "hac_link $open/link/new /target".to_owned(),
            "hac_drop $open/link/file".to_owned(),
        ] {
            fixture.assert_refused(shell, &step, "refusing to write through symbolic link");
        }
        fixture.assert_refused(
            shell,
            &format!("hac_own $open/name 0600 {owner}"),
            "cannot change the owner and mode",
        );
        fixture.assert_refused(
            shell,
            "hac_link $open /target",
            "is not a symbolic link: move or remove it first",
        );
        fixture
            .assert_succeeds(shell, "hac_erase $open/link; hac_link $open/name /target; hac_drop $open/name");
        fixture.assert_untouched("removal of the links themselves");
        assert_eq!(file_names(&fixture.open), [""; 0]);
    }
}

#[test]
fn a_hard_linked_file_is_not_changed() {
    for shell in SHELLS {
        let fixture = SharedDirFixture::new();
        fs::hard_link(&fixture.file, fixture.open.join("name")).unwrap();
        fixture.assert_refused(shell, "hac_own $open/name 0600 \"$me\" \"$mine\"", "other hard links");
        fs::write(fixture.open.join("own"), "x").unwrap();
        fixture.assert_succeeds(shell, "hac_own $open/own 0640 \"$me\" \"$mine\"");
        assert_eq!(mode(&fixture.open.join("own")), 0o640);
        fixture.assert_untouched("hac_own");
    }
}

/// The temporary name of a new file is predictable, so another user can create it first.
#[test]
fn a_symlink_at_the_temporary_name_is_not_followed() {
    for shell in SHELLS {
        for roll_back in [false, true] {
            let fixture = SharedDirFixture::new();
            fs::write(fixture.open.join("x"), "old").unwrap();
            symlink(&fixture.file, fixture.open.join(".x.hacluster")).unwrap();
            let put = "hac_owing=u; echo new | hac_put $open/x 0640 \"$me\" \"$mine\"";
            let again = "; ln -s $victim/file $open/.x.hacluster; hac_return u";
            fixture.assert_succeeds(shell, &format!("{put}{}", if roll_back { again } else { "" }));
            fixture.assert_untouched(put);
            let expected = if roll_back { "old" } else { "new\n" };
            assert_eq!(fs::read_to_string(fixture.open.join("x")).unwrap(), expected);
        }
    }
}

/// A process that keeps swapping a name between a real file or directory and a symlink.
struct NameSwapper(Child, PathBuf);

impl NameSwapper {
    fn new(fixture: &SharedDirFixture, create_command: &str, name: &str, target: &Path) -> Self {
        let script = format!(
            "cd {open}; ln -s {target} .link; {create_command}
             while [ ! -e .enough ]; do
               mv -T .own {name} && mv -T {name} .own; mv -T .link {name} && mv -T {name} .link
               [ -e .own ] || {{ {create_command}; }}; [ -L .link ] || ln -s {target} .link
             done 2>/dev/null",
            open = quote(fixture.open.to_str().unwrap()),
            target = quote(target.to_str().unwrap()),
        );
        Self(Command::new("sh").args(["-c", &script]).spawn().unwrap(), fixture.open.join(".enough"))
    }
}

impl Drop for NameSwapper {
    /// Signals the swapping process to stop by itself, because killing it could leave a child `mv` running.
    fn drop(&mut self) {
        let _ = fs::write(&self.1, "");
        let _ = self.0.wait();
    }
}

/// Runs `step` repeatedly while `name` is being swapped. Each attempt may fail or succeed, but the
/// `victim` directory must stay untouched.
fn race_with_swapper(create_command: &str, name: &str, to_file: bool, step: &str) {
    let fixture = SharedDirFixture::new();
    let swapper = NameSwapper::new(
        &fixture,
        create_command,
        name,
        if to_file { &fixture.file } else { &fixture.victim },
    );
    let again = format!("n=0; while [ $n -lt 40 ]; do ( {step} ) || :; n=$((n + 1)); done");
    assert_success(&run("dash", fixture.dir.path(), &again.replace("$open", fixture.open.to_str().unwrap())));
    drop(swapper);
    let _ = fs::remove_dir_all(fixture.open.join(name));
    let _ = fs::remove_file(fixture.open.join(name));
    fixture.assert_untouched(step);
}

#[test]
fn swapping_names_concurrently_never_changes_the_victim() {
    let owner = "\"$me\" \"$mine\"";
    race_with_swapper("mkdir .own", "data", false, &format!("hac_folder $open/data 00700 {owner}"));
    race_with_swapper("mkdir .own", "data", false, &format!("echo x | hac_put $open/data/file 0600 {owner}"));
    race_with_swapper("echo x >.own", "x", true, &format!("hac_own $open/x 0600 {owner}"));
    race_with_swapper("mkdir .own", ".x.hacluster", true, &format!("echo y | hac_put $open/x 0600 {owner}"));
    race_with_swapper("mkdir .own; echo x >.own/file", "data", false, "hac_erase $open/data/file");
}

/// The server's user plants symlinks in the data directory, and the server binary replaces the
/// output file with a symlink.
#[test]
fn a_dry_start_reads_and_writes_only_as_the_server_user() {
    let fixture = SharedDirFixture::new();
    if fs::metadata(&fixture.file).unwrap().uid() != 0 {
        return;
    }
    chmod(&fixture.file, 0o600);
    chmod(fixture.dir.path(), 0o711);
    let server = "#!/bin/sh
while [ \"$1\" != -D ]; do shift; done
cd \"$2\" && cat PG_VERSION global/pg_control postgresql.conf
for name in ./said ../said; do rm -f $name; ln -s VICTIM $name; done
exit 1";
    let server = server.replace("VICTIM", fixture.file.to_str().unwrap());
    let function = include_str!("../../src/component/patroni/dry_run.sh");
    for planted in ["none", "PG_VERSION", "global/pg_control", "postgresql.conf"] {
        let script = format!(
            "{function}\nmkdir -p $open/global $open/bin; cd $open; umask 022
             echo 17 >PG_VERSION; echo a >global/pg_control; echo b >postgresql.conf
             printf %s {} >bin/postgres; chmod 755 bin/postgres; ln -sf $victim/file {planted}
             export HAC_SERVER_USER=nobody HAC_TMP=$victim/../tmp; mkdir -m 700 $HAC_TMP
             postgres_trial $open/bin $open '^' a=b >&2; rm -r $open/* $HAC_TMP",
            quote(&server)
        );
        let (_, stderr) = fixture.run("dash", &format!("({script}) || rm -rf $open/* $victim/../tmp"));
        assert!(
            stderr.contains("cannot start on this node") && !stderr.contains("theirs"),
            "{planted}: {stderr}"
        );
        assert_eq!(fs::read_to_string(&fixture.file).unwrap(), "theirs");
    }
}
