//! Fake hosts backed by directories. Every script runs in a real shell, with its paths rewritten to
//! lie below the host's directory.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::transport::Output;
use crate::transport::tests::fake::FakeConnection;

/// The path under which test playbooks put a host's files.
pub(super) const ROOT: &str = "/hac-test-root";

/// The path prefixes that scripts use, each with the subdirectory that it is rewritten to.
const PATH_REWRITES: [(&str, &str); 4] =
    [(ROOT, "root"), ("/var/lib/hacluster", "state"), ("/run/hacluster", "run"), ("/run/systemd", "none")];

/// A stub for `systemctl`, because a fake host has no systemd.
const SYSTEMCTL: &str = include_str!("systemctl.sh");
/// A stub for `journalctl` that prints the host's `journal` file for any unit and appends its
/// arguments to the file `asked`.
const JOURNALCTL: &str = "#!/bin/sh\necho \"$*\" >>\"${0%/*}/../asked\"\n[ ! -e \"${0%/*}/../journal\" ] || cat \"${0%/*}/../journal\"\n";

/// The placeholder in playbooks for the URL of the host's Patroni member.
pub(super) const MEMBER_URL: &str = "http://member.test";

/// Creates a fake host whose scripts run in `dir`.
pub(super) fn fake_host(name: &str, dir: PathBuf) -> FakeConnection {
    for (_, subdir) in PATH_REWRITES.iter().filter(|(_, subdir)| *subdir != "none") {
        fs::create_dir_all(dir.join(subdir)).unwrap();
    }
    install_stubs(&dir);
    let here = dir.clone();
    let fake = FakeConnection::new(name).hold_locally(move |script| {
        // Only the upload receiver runs in a real shell, because the other long-lived scripts read
        // nothing but heartbeats.
        script.contains("iflag=fullblock").then(|| rewrite_paths(script, &here))
    });
    with_shell_fallback(fake, dir)
}

/// Installs the systemd stubs in the host's directory.
fn install_stubs(dir: &Path) {
    for subdir in ["bin", "units"] {
        fs::create_dir_all(dir.join(subdir)).unwrap();
    }
    for (name, text) in [("systemctl", SYSTEMCTL), ("journalctl", JOURNALCTL)] {
        let program = dir.join("bin").join(name);
        if !program.exists() {
            fs::write(&program, text).unwrap();
            fs::set_permissions(program, fs::Permissions::from_mode(0o755)).unwrap();
        }
    }
}

/// Rewrites the paths in `script` to lie below `dir`, and puts the stubs first in `PATH`.
fn rewrite_paths(script: &str, dir: &Path) -> String {
    let rewrite =
        |text: String, (from, to): &(&str, &str)| text.replace(from, &dir.join(to).display().to_string());
    let path = format!("PATH={}:/usr/", dir.join("bin").display());
    let member = fs::read_to_string(dir.join("member")).unwrap_or_default();
    PATH_REWRITES.iter().fold(script.replace("PATH=/usr/", &path).replace(MEMBER_URL, &member), rewrite)
}

/// Makes `fake` use a real shell for every script that none of its earlier rules handles.
pub(super) fn with_shell_fallback(fake: FakeConnection, dir: PathBuf) -> FakeConnection {
    fake.on_script(move |script| Some(run_in_shell(script, &dir)))
}

/// Runs `script` with its paths rewritten to lie below `dir`.
fn run_in_shell(script: &str, dir: &Path) -> Output {
    // Strip the probe wrapper, which belongs to the transport and is tested there.
    let probe = script.split_once("\n__END__\n");
    let body = probe.map_or(script, |(_, body)| body);
    let file = tempfile::NamedTempFile::new_in(dir).unwrap();
    fs::write(file.path(), rewrite_paths(body, dir)).unwrap();
    let mut sh =
        Command::new(if probe.is_some_and(|(call, _)| call.contains("'perl');")) { "perl" } else { "sh" });
    let path = format!("{}:{}", dir.join("bin").display(), std::env::var("PATH").unwrap());
    let out = sh.arg(file.path()).env("LC_ALL", "C").env("PATH", path).stdin(Stdio::null()).output().unwrap();
    let stdout = String::from_utf8_lossy(&out.stdout).replace(&dir.join("root").display().to_string(), ROOT);
    Output { status: out.status.code().unwrap_or(-1), stdout: stdout.into(), stderr: out.stderr }
}
