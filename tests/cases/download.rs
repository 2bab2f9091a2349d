//! Tests of `hac_download`, which installs a file with a pinned checksum completely or not at all.

use std::fs;
use std::process::Command;

use hacluster::base::shell::quote;
use hacluster::facts::{Fact, Needs};

use super::host::run_probe;
use super::put::{SHELLS, assert_success, run};

/// The SHA-256 checksum of the text `new`.
const NEW_SHA256: &str = "11507a0e2f5e69d5dfa40a62a1bd7b6ee57e6bcd85c67c9b8431b36fff21c437";

#[test]
fn a_pinned_file_is_installed_completely_or_not_at_all() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let (source_file, target) = (dir.path().join("served"), dir.path().join("a tool"));
        fs::write(&source_file, "new").unwrap();
        fs::write(&target, "old").unwrap();
        let download = |sha256: &str, size: u32, from: &str| {
            let url = format!("file://{}/{from}", dir.path().display());
            let (path, url) = (quote(target.to_str().unwrap()), quote(&url));
            let script = format!("hac_download {path} 0755 \"$me\" \"$mine\" {sha256} {size} {url}");
            run(shell, dir.path(), &script)
        };
        for (sha256, size, from, expected) in [
            (&NEW_SHA256.replace('1', "2")[..], 3, "served", "checksum mismatch for "),
            (NEW_SHA256, 3, "nowhere", "cannot download "),
        ] {
            let stderr = String::from_utf8(download(sha256, size, from).stderr).unwrap();
            assert!(stderr.contains(expected), "{stderr}");
            assert_eq!(fs::read_to_string(&target).unwrap(), "old");
        }
        assert_success(&download(NEW_SHA256, 3, "served"));
        assert_eq!(fs::read_to_string(&target).unwrap(), "new");
        let left = fs::read_dir(dir.path()).unwrap().count();
        assert_eq!(left, 3, "the files, and what the host remembers");
    }
}

#[test]
fn one_member_is_extracted_from_an_archive() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let inside = dir.path().join("tool-1.2");
        fs::create_dir(&inside).unwrap();
        fs::write(inside.join("tool"), "new").unwrap();
        let tar = "tar -C \"$0\" -czf \"$0/tool.tgz\" tool-1.2 && sha256sum <\"$0/tool.tgz\"";
        let output = Command::new("sh").args(["-c", tar]).arg(dir.path()).output().unwrap();
        let archive = String::from_utf8(output.stdout).unwrap()[..64].to_owned();
        let target = dir.path().join("tool");
        let download = |member: &str, sha256: &str| {
            let url = quote(&format!("file://{}/tool.tgz", dir.path().display()));
            let path = quote(target.to_str().unwrap());
            let script =
                format!("hac_download {path} 0755 \"$me\" \"$mine\" {archive} 999 {url} {member} {sha256}");
            run(shell, dir.path(), &script)
        };
        for (member, sha256) in [("tool-1.2/tool", &archive[..]), ("tool-1.2/other", NEW_SHA256)] {
            assert!(!download(member, sha256).status.success() && !target.exists(), "{member}");
        }
        assert_success(&download("tool-1.2/tool", NEW_SHA256));
        assert_eq!(fs::read_to_string(&target).unwrap(), "new");
    }
}

/// The probe uses the checksum recorded at download time until the file changes.
#[test]
fn a_downloaded_file_is_not_hashed_again() {
    let dir = tempfile::tempdir().unwrap();
    let (source_file, tool) = (dir.path().join("served"), dir.path().join("a tool"));
    fs::write(&source_file, "new").unwrap();
    let (path, url) = (quote(tool.to_str().unwrap()), quote(&format!("file://{}", source_file.display())));
    assert_success(&run(
        "sh",
        dir.path(),
        &format!("hac_download {path} 0755 \"$me\" \"$mine\" {NEW_SHA256} 3 {url}"),
    ));
    let state = fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path().join("sums"));
    let sums = state.into_iter().find(|sums| sums.is_file()).unwrap();
    let [served, got] = [&source_file, &tool].map(|path| path.to_str().unwrap().to_owned());
    let needs = Needs { hashes: [served.clone(), got.clone()].into_iter().collect(), ..Needs::default() };
    let probe_hashes = || run_probe(&needs, sums.parent().unwrap()).hashes;
    let now = |sum: &str| Fact::Present(sum.to_owned());
    assert_eq!(
        probe_hashes(),
        [(served.as_str().into(), now(NEW_SHA256)), (got.as_str().into(), now(NEW_SHA256))].into()
    );
    let (written, fake_sum) = (fs::read_to_string(&sums).unwrap(), "0".repeat(64));
    fs::write(&sums, written.replace(NEW_SHA256, &fake_sum)).unwrap();
    assert_eq!(
        probe_hashes(),
        [(served.as_str().into(), now(NEW_SHA256)), (got.as_str().into(), now(&fake_sum))].into()
    );
    fs::write(&tool, "bad").unwrap();
    assert!(
        probe_hashes()[&*got] != now(&fake_sum)
            && probe_hashes()[&*got] != now(NEW_SHA256)
            && probe_hashes()[&*served] == now(NEW_SHA256)
    );
}
