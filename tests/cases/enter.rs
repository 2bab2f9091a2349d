//! Tests of file operations in directories that other users can write to, while another process
//! plants symlinks and swaps names.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use hacluster::shell::quote;
use tempfile::TempDir;

use super::put::{SHELLS, good, run};

/// A world-writable directory `open`, and a directory `victim` with a file that no operation in
/// `open` may change.
struct Trial {
    folder: TempDir,
    open: PathBuf,
    victim: PathBuf,
    file: PathBuf,
}

const DIRECTORY: u32 = 0o2711;
const FILE: u32 = 0o604;

impl Trial {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (open, victim) = (folder.path().join("open"), folder.path().join("victim"));
        let file = victim.join("file");
        fs::create_dir(&open).unwrap();
        fs::create_dir(&victim).unwrap();
        fs::write(&file, "theirs").unwrap();
        chmod(&open, 0o777);
        chmod(&victim, DIRECTORY);
        chmod(&file, FILE);
        Self { folder, open, victim, file }
    }

    fn run(&self, shell: &str, script: &str) -> (bool, String) {
        let (open, victim) = (quote(self.open.to_str().unwrap()), quote(self.victim.to_str().unwrap()));
        let output = run(shell, self.folder.path(), &format!("open={open} victim={victim}\n{script}"));
        (output.status.success(), String::from_utf8_lossy(&output.stderr).into_owned())
    }

    /// Asserts that a script succeeds.
    fn done(&self, shell: &str, script: &str) {
        let (well, said) = self.run(shell, script);
        assert!(well, "{shell}: {script}: {said}");
    }

    /// Asserts that a script fails with the `expected` message and leaves the victim untouched.
    fn refused(&self, shell: &str, script: &str, words: &str) {
        let (well, said) = self.run(shell, script);
        assert!(!well && said.contains(words), "{shell}: {script}: {said}");
        self.untouched(script);
    }

    /// Asserts that the victim is unchanged and that no scratch directory is left in `open`.
    fn untouched(&self, script: &str) {
        assert_eq!(mode(&self.victim), DIRECTORY, "{script}");
        assert_eq!(mode(&self.file), FILE, "{script}");
        assert_eq!(fs::read_to_string(&self.file).unwrap(), "theirs", "{script}");
        assert_eq!(names(&self.victim), ["file"], "{script}");
        assert!(names(&self.open).iter().all(|name| !name.ends_with(".hacluster")), "{script}");
    }
}

fn chmod(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
}

fn mode(path: &Path) -> u32 {
    fs::symlink_metadata(path).unwrap().permissions().mode() & 0o7777
}

fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).unwrap();
    let mut names: Vec<String> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

#[test]
fn a_folder_is_made_with_those_above_it() {
    for shell in SHELLS {
        let trial = Trial::new();
        trial.done(shell, "umask 027; hac_folder \"$open/a/b c/\" 02750 \"$me\" \"$mine\"");
        assert_eq!((mode(&trial.open.join("a")), mode(&trial.open.join("a/b c"))), (0o755, 0o2750));
        // With a four-digit mode, `chmod` would keep the directory's setgid bit.
        trial.done(shell, "hac_folder \"$open/a/b c\" 00700 \"$me\" \"$mine\"");
        assert_eq!(mode(&trial.open.join("a/b c")), 0o700);
        trial.done(shell, "hac_rmdir \"$open/a/b c\"");
        fs::write(trial.open.join("a/x"), "").unwrap();
        trial.refused(shell, "hac_rmdir \"$open/a\"", "not empty");
        trial.done(shell, "hac_erase \"$open/a\"; hac_erase \"$open/a\"; hac_erase \"$open/none/x\"");
        assert_eq!(names(&trial.open), [""; 0]);
    }
}

#[test]
fn planted_links_are_not_followed() {
    for shell in SHELLS {
        let trial = Trial::new();
        symlink(&trial.victim, trial.open.join("link")).unwrap();
        symlink(&trial.file, trial.open.join("name")).unwrap();
        let both = "\"$me\" \"$mine\"";
        trial.refused(shell, &format!("hac_folder $open/link 00700 {both}"), "nothing was changed");
        for step in [
            format!("hac_folder $open/link/new 00700 {both}"),
            format!("hac_folder $open/link/new/more 00700 {both}"),
            format!("hac_own $open/link/file 0600 {both}"),
            "hac_erase $open/link/file".to_owned(),
            "hac_rmdir $open/link/new".to_owned(),
            "hac_link $open/link/new /target".to_owned(),
            "hac_drop $open/link/file".to_owned(),
        ] {
            trial.refused(shell, &step, "nothing is written through it");
        }
        trial.refused(shell, &format!("hac_own $open/name 0600 {both}"), "its owner and mode stay");
        trial.refused(shell, "hac_link $open /target", "is no link: move it away first");
        trial.done(shell, "hac_erase $open/link; hac_link $open/name /target; hac_drop $open/name");
        trial.untouched("removal of the links themselves");
        assert_eq!(names(&trial.open), [""; 0]);
    }
}

#[test]
fn a_second_name_of_a_file_is_not_changed() {
    for shell in SHELLS {
        let trial = Trial::new();
        fs::hard_link(&trial.file, trial.open.join("name")).unwrap();
        trial.refused(shell, "hac_own $open/name 0600 \"$me\" \"$mine\"", "a second name");
        fs::write(trial.open.join("own"), "x").unwrap();
        trial.done(shell, "hac_own $open/own 0640 \"$me\" \"$mine\"");
        assert_eq!(mode(&trial.open.join("own")), 0o640);
        trial.untouched("hac_own");
    }
}

/// The temporary name of a new file is predictable, so another user can create it first.
#[test]
fn what_lies_in_the_way_of_a_new_file_is_not_written_through() {
    for shell in SHELLS {
        for back in [false, true] {
            let trial = Trial::new();
            fs::write(trial.open.join("x"), "old").unwrap();
            symlink(&trial.file, trial.open.join(".x.hacluster")).unwrap();
            let put = "hac_owing=u; echo new | hac_put $open/x 0640 \"$me\" \"$mine\"";
            let again = "; ln -s $victim/file $open/.x.hacluster; hac_return u";
            trial.done(shell, &format!("{put}{}", if back { again } else { "" }));
            trial.untouched(put);
            let expected = if back { "old" } else { "new\n" };
            assert_eq!(fs::read_to_string(trial.open.join("x")).unwrap(), expected);
        }
    }
}

/// A process that keeps swapping a name between a real file or directory and a symlink.
struct Swapping(Child, PathBuf);

impl Swapping {
    fn new(trial: &Trial, own: &str, name: &str, target: &Path) -> Self {
        let script = format!(
            "cd {open}; ln -s {target} .link; {own}
             while [ ! -e .enough ]; do
               mv -T .own {name} && mv -T {name} .own; mv -T .link {name} && mv -T {name} .link
               [ -e .own ] || {{ {own}; }}; [ -L .link ] || ln -s {target} .link
             done 2>/dev/null",
            open = quote(trial.open.to_str().unwrap()),
            target = quote(target.to_str().unwrap()),
        );
        Self(Command::new("sh").args(["-c", &script]).spawn().unwrap(), trial.open.join(".enough"))
    }
}

impl Drop for Swapping {
    /// Asks the process to stop, because killing it could leave a child `mv` running.
    fn drop(&mut self) {
        let _ = fs::write(&self.1, "");
        let _ = self.0.wait();
    }
}

/// Runs `step` repeatedly while `name` is being swapped. Each attempt may fail or succeed, but the
/// victim must stay untouched.
fn contested(own: &str, name: &str, to_file: bool, step: &str) {
    let trial = Trial::new();
    let swapping = Swapping::new(&trial, own, name, if to_file { &trial.file } else { &trial.victim });
    let again = format!("n=0; while [ $n -lt 40 ]; do ( {step} ) || :; n=$((n + 1)); done");
    good(&run("dash", trial.folder.path(), &again.replace("$open", trial.open.to_str().unwrap())));
    drop(swapping);
    let _ = fs::remove_dir_all(trial.open.join(name));
    let _ = fs::remove_file(trial.open.join(name));
    trial.untouched(step);
}

#[test]
fn whoever_swaps_names_meanwhile_wins_nothing() {
    let both = "\"$me\" \"$mine\"";
    contested("mkdir .own", "data", false, &format!("hac_folder $open/data 00700 {both}"));
    contested("mkdir .own", "data", false, &format!("echo x | hac_put $open/data/file 0600 {both}"));
    contested("echo x >.own", "x", true, &format!("hac_own $open/x 0600 {both}"));
    contested("mkdir .own", ".x.hacluster", true, &format!("echo y | hac_put $open/x 0600 {both}"));
    contested("mkdir .own; echo x >.own/file", "data", false, "hac_erase $open/data/file");
}

/// The server's user plants symlinks in the data directory, and the server binary replaces the
/// output file with a symlink.
#[test]
fn a_dry_start_reads_and_writes_as_the_server_only() {
    let trial = Trial::new();
    if fs::metadata(&trial.file).unwrap().uid() != 0 {
        return;
    }
    chmod(&trial.file, 0o600);
    chmod(trial.folder.path(), 0o711);
    let server = "#!/bin/sh
while [ \"$1\" != -D ]; do shift; done
cd \"$2\" && cat PG_VERSION global/pg_control postgresql.conf
for name in ./said ../said; do rm -f $name; ln -s VICTIM $name; done
exit 1";
    let server = server.replace("VICTIM", trial.file.to_str().unwrap());
    let function = include_str!("../../src/component/patroni/trial.sh");
    for planted in ["none", "PG_VERSION", "global/pg_control", "postgresql.conf"] {
        let script = format!(
            "{function}\nmkdir -p $open/global $open/bin; cd $open; umask 022
             echo 17 >PG_VERSION; echo a >global/pg_control; echo b >postgresql.conf
             printf %s {} >bin/postgres; chmod 755 bin/postgres; ln -sf $victim/file {planted}
             export HAC_SERVER_USER=nobody HAC_TMP=$victim/../tmp; mkdir -m 700 $HAC_TMP
             postgres_trial $open/bin $open '^' a=b >&2; rm -r $open/* $HAC_TMP",
            quote(&server)
        );
        let (_, said) = trial.run("dash", &format!("({script}) || rm -rf $open/* $victim/../tmp"));
        assert!(said.contains("cannot start here") && !said.contains("theirs"), "{planted}: {said}");
        assert_eq!(fs::read_to_string(&trial.file).unwrap(), "theirs");
    }
}
