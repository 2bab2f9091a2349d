//! Owns hosts that are folders: every script runs in a real shell, with the
//! paths it would touch put below the folder. Must not touch anything else.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::transport::Output;
use crate::transport::fake::Fake;

/// Where a host's own files lie, in playbooks.
pub(super) const ROOT: &str = "/hac-test-root";

/// What a host is asked to write outside of its root, and where it goes.
const MOVED: [(&str, &str); 4] =
    [(ROOT, "root"), ("/var/lib/hacluster", "state"), ("/run/hacluster", "run"), ("/run/systemd", "none")];

/// In the place of systemd, which a folder has not.
const SYSTEMCTL: &str = include_str!("systemctl.sh");
/// All of its journal is of the unit that somebody asks for; how is kept.
const JOURNALCTL: &str = "#!/bin/sh\necho \"$*\" >>\"${0%/*}/../asked\"\n[ ! -e \"${0%/*}/../journal\" ] || cat \"${0%/*}/../journal\"\n";

/// What the member on its host is called in playbooks.
pub(super) const MEMBER: &str = "http://member.test";

/// A host whose scripts run in the folder `dir`.
pub(super) fn fake(name: &str, dir: PathBuf) -> Fake {
    for (_, folder) in MOVED.iter().filter(|(_, folder)| *folder != "none") {
        fs::create_dir_all(dir.join(folder)).unwrap();
    }
    serve(&dir);
    let here = dir.clone();
    let fake = Fake::new(name).held_here(move |script| {
        // The only one that takes more than beats.
        script.contains("iflag=fullblock").then(|| placed(script, &here))
    });
    on(fake, dir)
}

/// A host's own systemd.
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

/// A script with a host's paths put below `dir`, and its own programs first.
fn placed(script: &str, dir: &Path) -> String {
    let own =
        |text: String, (from, to): &(&str, &str)| text.replace(from, &dir.join(to).display().to_string());
    let path = format!("PATH={}:/usr/", dir.join("bin").display());
    let member = fs::read_to_string(dir.join("member")).unwrap_or_default();
    MOVED.iter().fold(script.replace("PATH=/usr/", &path).replace(MEMBER, &member), own)
}

/// Whatever no rule before answers runs in a shell.
pub(super) fn on(fake: Fake, dir: PathBuf) -> Fake {
    fake.on_script(move |script| Some(shell(script, &dir)))
}

/// Runs a script with a host's paths put below `dir`.
fn shell(script: &str, dir: &Path) -> Output {
    // A probe's wrapper is the transport's own and is tested there.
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
