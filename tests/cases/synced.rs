//! Tests with `strace` that a file's content is synced before the rename, and its directory
//! afterwards. With this order, a power cut leaves either the old file or the new one.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::joint::creates;
use super::put::{good, start};

const CALLS: &str = "trace=fsync,fdatasync,rename,renameat,renameat2";

fn traced(into: &Path, program: &str) -> Command {
    let mut command = Command::new("strace");
    command.args(["-f", "-y", "-qq", "-e", CALLS, "-o"]).arg(into).arg(program);
    command
}

/// Reduces a trace to `name` for each successful rename, and `sync content` or `sync folder` for
/// each sync within `dir`.
fn calls(trace: &Path, folder: &Path) -> Vec<String> {
    let (text, within) = (fs::read_to_string(trace).unwrap(), folder.to_str().unwrap());
    let call = |line: &str| {
        let (_, call) = line.split_once(' ')?;
        if call.trim_start().starts_with("rename") {
            return call.ends_with("= 0").then(|| "name".to_owned());
        }
        let file = call.split_once('<')?.1.split_once('>')?.0;
        let file = file.strip_prefix(within)?.trim_start_matches('/');
        Some(format!("sync {}", if file.is_empty() { "folder" } else { "content" }))
    };
    text.lines().filter_map(call).collect()
}

const ORDER: [&str; 3] = ["sync content", "name", "sync folder"];

#[test]
fn files_of_hosts_outlast_a_power_cut() {
    let (folder, trace) = (tempfile::tempdir().unwrap(), tempfile::NamedTempFile::new().unwrap());
    let script = format!("printf x | hac_put '{}/file' 0640 \"$me\" \"$mine\"", folder.path().display());
    // On the second write, the old content is first renamed into the saved previous versions.
    for order in [&ORDER[..], &["sync content", "name", "name", "sync folder"]] {
        good(&start(traced(trace.path(), "sh").arg("-s"), folder.path(), &script));
        assert_eq!(calls(trace.path(), folder.path()), order);
    }
}

#[test]
fn each_of_many_new_files_does_so_too() {
    let (folder, trace) = (tempfile::tempdir().unwrap(), tempfile::NamedTempFile::new().unwrap());
    let script = creates(folder.path(), &[("a", Some("1")), ("b", Some("2"))]);
    good(&start(traced(trace.path(), "sh").arg("-s"), folder.path(), &script));
    assert_eq!(calls(trace.path(), folder.path()), [ORDER, ORDER].concat());
}

#[test]
fn files_of_this_machine_do_so_too() {
    let (folder, trace) = (tempfile::tempdir().unwrap(), tempfile::NamedTempFile::new().unwrap());
    let file = folder.path().join("cluster.toml");
    fs::write(&file, "[cluster]\nname=\"shop\"\n").unwrap();
    let program = env!("CARGO_BIN_EXE_hacluster");
    good(&traced(trace.path(), program).arg("--file").arg(&file).arg("fmt").output().unwrap());
    assert_eq!(calls(trace.path(), folder.path()), ORDER);
}
