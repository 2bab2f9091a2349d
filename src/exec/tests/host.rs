//! Fake hosts backed by directories. Every script runs in a real shell, with its paths rewritten to
//! lie below the host's directory.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::transport::Output;
use crate::transport::fake::Fake;

/// The path under which test playbooks put a host's files.
pub(super) const ROOT: &str = "/hac-test-root";

/// The path prefixes that scripts use, each with the subdirectory that it is rewritten to.
const MOVED: [(&str, &str); 4] =
    [(ROOT, "root"), ("/var/lib/hacluster", "state"), ("/run/hacluster", "run"), ("/run/systemd", "none")];

/// A stub for `systemctl`, because a fake host has no systemd.
const SYSTEMCTL: &str = include_str!("systemctl.sh");
/// A stub for `journalctl` that prints the host's `journal` file for any unit and appends its
/// arguments to the file `asked`.
const JOURNALCTL: &str = "#!/bin/sh\necho \"$*\" >>\"${0%/*}/../asked\"\n[ ! -e \"${0%/*}/../journal\" ] || cat \"${0%/*}/../journal\"\n";

/// The placeholder in playbooks for the URL of the host's Patroni member.
pub(super) const MEMBER: &str = "http://member.test";

/// Creates a fake host whose scripts run in `dir`.
pub(super) fn fake(name: &str, dir: PathBuf) -> Fake {
    for (_, folder) in MOVED.iter().filter(|(_, folder)| *folder != "none") {
        fs::create_dir_all(dir.join(folder)).unwrap();
    }
    serve(&dir);
    let here = dir.clone();
    let fake = Fake::new(name).held_here(move |script| {
        // The upload receiver is the only long-lived script that reads more than heartbeats.
        script.contains("iflag=fullblock").then(|| placed(script, &here))
    });
    on(fake, dir)
}

/// Installs the systemd stubs in the host's directory.
fn serve(dir: &Path) {
    for folder in ["bin", "units"] {
        fs::create_dir_all(dir.join(folder)).unwrap();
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
fn placed(script: &str, dir: &Path) -> String {
    let own =
        |text: String, (from, to): &(&str, &str)| text.replace(from, &dir.join(to).display().to_string());
    let path = format!("PATH={}:/usr/", dir.join("bin").display());
    let member = fs::read_to_string(dir.join("member")).unwrap_or_default();
    MOVED.iter().fold(script.replace("PATH=/usr/", &path).replace(MEMBER, &member), own)
}

/// Makes `fake` run every script in a shell that none of its earlier rules handles.
pub(super) fn on(fake: Fake, dir: PathBuf) -> Fake {
    fake.on_script(move |script| Some(shell(script, &dir)))
}

/// Runs `script` with its paths rewritten to lie below `dir`.
fn shell(script: &str, dir: &Path) -> Output {
    // Strip the probe wrapper, which belongs to the transport and is tested there.
    let probe = script.split_once("\n__END__\n");
    let body = probe.map_or(script, |(_, body)| body);
    let file = tempfile::NamedTempFile::new_in(dir).unwrap();
    fs::write(file.path(), placed(body, dir)).unwrap();
    let mut sh =
        Command::new(if probe.is_some_and(|(call, _)| call.contains("'perl');")) { "perl" } else { "sh" });
    let path = format!("{}:{}", dir.join("bin").display(), std::env::var("PATH").unwrap());
    let out = sh.arg(file.path()).env("LC_ALL", "C").env("PATH", path).stdin(Stdio::null()).output().unwrap();
    let said = String::from_utf8_lossy(&out.stdout).replace(&dir.join("root").display().to_string(), ROOT);
    Output { status: out.status.code().unwrap_or(-1), stdout: said.into(), stderr: out.stderr }
}
