//! Tests of `hac_download`, which installs a file with a pinned checksum completely or not at all.

use std::fs;
use std::process::Command;

use hacluster::facts::{Fact, Needs, Trusted};
use hacluster::shell::quote;

use super::host::read;
use super::put::{SHELLS, good, run};

/// The SHA-256 checksum of the text `new`.
const NEW: &str = "11507a0e2f5e69d5dfa40a62a1bd7b6ee57e6bcd85c67c9b8431b36fff21c437";

#[test]
fn a_pinned_file_comes_whole_or_not_at_all() {
    for shell in SHELLS {
        let folder = tempfile::tempdir().unwrap();
        let (there, target) = (folder.path().join("served"), folder.path().join("a tool"));
        fs::write(&there, "new").unwrap();
        fs::write(&target, "old").unwrap();
        let download = |sha256: &str, size: u32, from: &str| {
            let url = format!("file://{}/{from}", folder.path().display());
            let (path, url) = (quote(target.to_str().unwrap()), quote(&url));
            let script = format!("hac_download {path} 0755 \"$me\" \"$mine\" {sha256} {size} {url}");
            run(shell, folder.path(), &script)
        };
        for (sha256, size, from, why) in [
            (&NEW.replace('1', "2")[..], 3, "served", "is not the file that was pinned"),
            (NEW, 3, "nowhere", "could not be fetched from this host"),
        ] {
            let said = String::from_utf8(download(sha256, size, from).stderr).unwrap();
            assert!(said.contains(why), "{said}");
            assert_eq!(fs::read_to_string(&target).unwrap(), "old");
        }
        good(&download(NEW, 3, "served"));
        assert_eq!(fs::read_to_string(&target).unwrap(), "new");
        let left = fs::read_dir(folder.path()).unwrap().count();
        assert_eq!(left, 3, "the files, and what the host remembers");
    }
}

#[test]
fn of_an_archive_one_member_is_taken() {
    for shell in SHELLS {
        let folder = tempfile::tempdir().unwrap();
        let inside = folder.path().join("tool-1.2");
        fs::create_dir(&inside).unwrap();
        fs::write(inside.join("tool"), "new").unwrap();
        let tar = "tar -C \"$0\" -czf \"$0/tool.tgz\" tool-1.2 && sha256sum <\"$0/tool.tgz\"";
        let made = Command::new("sh").args(["-c", tar]).arg(folder.path()).output().unwrap();
        let archive = String::from_utf8(made.stdout).unwrap()[..64].to_owned();
        let target = folder.path().join("tool");
        let download = |member: &str, sha256: &str| {
            let url = quote(&format!("file://{}/tool.tgz", folder.path().display()));
            let path = quote(target.to_str().unwrap());
            let script =
                format!("hac_download {path} 0755 \"$me\" \"$mine\" {archive} 999 {url} {member} {sha256}");
            run(shell, folder.path(), &script)
        };
        for (member, sha256) in [("tool-1.2/tool", &archive[..]), ("tool-1.2/other", NEW)] {
            assert!(!download(member, sha256).status.success() && !target.exists(), "{member}");
        }
        good(&download("tool-1.2/tool", NEW));
        assert_eq!(fs::read_to_string(&target).unwrap(), "new");
    }
}

/// The probe uses the checksum recorded at download time until the file changes.
#[test]
fn what_was_downloaded_is_not_read_again() {
    let folder = tempfile::tempdir().unwrap();
    let (there, tool) = (folder.path().join("served"), folder.path().join("a tool"));
    fs::write(&there, "new").unwrap();
    let (path, url) = (quote(tool.to_str().unwrap()), quote(&format!("file://{}", there.display())));
    good(&run("sh", folder.path(), &format!("hac_download {path} 0755 \"$me\" \"$mine\" {NEW} 3 {url}")));
    let state = fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().path().join("sums"));
    let sums = state.into_iter().find(|sums| sums.is_file()).unwrap();
    let [served, got] = [&there, &tool].map(|path| path.to_str().unwrap().to_owned());
    let needs = Needs { hashes: [served.clone(), got.clone()].into_iter().collect(), ..Needs::default() };
    let asked = || read(&needs, sums.parent().unwrap()).hashes;
    let now = |sum: &str| Fact::Present(sum.to_owned());
    assert_eq!(asked(), [(served.as_str().into(), now(NEW)), (got.as_str().into(), now(NEW))].into());
    let (written, noted) = (fs::read_to_string(&sums).unwrap(), "0".repeat(64));
    fs::write(&sums, written.replace(NEW, &noted)).unwrap();
    assert_eq!(asked(), [(served.as_str().into(), now(NEW)), (got.as_str().into(), now(&noted))].into());
    let full = Needs { trusted: Trusted::Nothing, ..needs.clone() };
    assert_eq!(read(&full, sums.parent().unwrap()).hashes[&*got], now(NEW));
    fs::write(&tool, "bad").unwrap();
    assert!(asked()[&*got] != now(&noted) && asked()[&*got] != now(NEW) && asked()[&*served] == now(NEW));
}
