//! Tests of the apt shell functions with stub programs: waiting for the lock, checking a pinned
//! version, progress output, and keeping maintainer scripts from restarting held units.

use std::fs;
use std::io::Read as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Output};

use hacluster::playbook::resource::PRELUDE;

const SHELLS: [&str; 2] = ["dash", "bash"];

/// Creates a stub program in `bin/`, which `run` puts first in `PATH`.
pub(super) fn write_stub(dir: &Path, name: &str, text: &str) {
    let path = dir.join("bin").join(name);
    fs::create_dir_all(dir.join("bin")).unwrap();
    fs::write(&path, format!("#!/bin/sh\n{text}\n")).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
}

pub(super) fn run(shell: &str, dir: &Path, script: &str) -> Output {
    let path = format!("{}:{}", dir.join("bin").display(), std::env::var("PATH").unwrap());
    let text = format!("{PRELUDE}\n(\nset -eu\n{script}\n) 2>&1\n");
    let mut command = Command::new(shell);
    command.args(["-c", &text]).env("PATH", path).env("HAC_STATE", dir.join("state"));
    command.output().unwrap()
}

pub(super) fn stdout_text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
fn a_pinned_version_must_be_available_and_not_a_downgrade() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let rows = "printf '%s\\n' 'patroni | 4.0.8-1 | file:/srv ./ Packages' 'patroni |  4.0.7-3 | file:/srv ./ Packages' '   patroni | 4.0.7-3 | file:/srv ./ Sources'";
        write_stub(dir.path(), "apt-cache", &format!("[ \"$2\" != patroni ] || {rows}"));
        write_stub(dir.path(), "dpkg-query", "[ \"$3\" = patroni ] && printf 4.0.7-3");
        write_stub(dir.path(), "dpkg", "[ \"$3\" = lt ] && [ \"$2\" != \"$4\" ] && [ \"$2\" = 4.0.6-1 ]");
        let offers = |package: &str| run(shell, dir.path(), &format!("hac_offers {package}; echo fine"));
        for package in ["patroni 4.0.8-1", "patroni 4.0.7-3"] {
            assert_eq!(stdout_text(&offers(package)), "fine\n", "{package}");
        }
        let not_offered = stdout_text(&offers("patroni 4.0.7"));
        assert_eq!(
            not_offered,
            "version 4.0.7 of patroni is not available from apt (available: 4.0.8-1, 4.0.7-3); correct [packages.versions] or the node's apt sources\n"
        );
        assert!(stdout_text(&offers("patron 1")).contains("(available: none)"));
        write_stub(dir.path(), "dpkg-query", "printf 4.0.9-1");
        write_stub(dir.path(), "dpkg", "[ \"$2 $3 $4\" = '4.0.8-1 lt 4.0.9-1' ]");
        let older = stdout_text(&offers("patroni 4.0.8-1"));
        assert!(older.starts_with("refusing to downgrade patroni from 4.0.9-1 to 4.0.8-1: "), "{older}");
        assert!(older.contains("apt-get install --allow-downgrades patroni=4.0.8-1\n"), "{older}");
    }
}

/// Runs a maintainer script's `call` while two units are held, and returns the output, including
/// the calls that reach the real tools.
fn run_with_held_units(call: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    for name in ["deb-systemd-invoke", "invoke-rc.d"] {
        write_stub(dir.path(), name, "echo \"${0##*/} $*\"");
    }
    let script = format!("hac_hold patroni.service 'etcd-patroni@nas-a.service'\n{call}");
    let output = run("dash", dir.path(), &script);
    assert!(output.status.success(), "{call}: {}", stdout_text(&output));
    stdout_text(&output)
}

#[test]
fn maintainer_scripts_can_start_but_not_stop_held_units() {
    let stays =
        |tool: &str, unit: &str| format!("{tool}: {unit} keeps running; hacluster restarts it later\n");
    for (call, expected) in [
        ("invoke-rc.d patroni restart", stays("invoke-rc.d", "patroni")),
        ("invoke-rc.d patroni stop", stays("invoke-rc.d", "patroni")),
        ("deb-systemd-invoke restart patroni.service", stays("deb-systemd-invoke", "patroni.service")),
        (
            "deb-systemd-invoke restart patroni.service patroni.timer",
            stays("deb-systemd-invoke", "patroni.service") + "deb-systemd-invoke restart patroni.timer\n",
        ),
        (
            "deb-systemd-invoke stop 'etcd-patroni@nas-a.service'",
            stays("deb-systemd-invoke", "etcd-patroni@nas-a.service"),
        ),
        ("invoke-rc.d patroni start", "invoke-rc.d patroni start\n".to_owned()),
        ("deb-systemd-invoke start patroni.service", "deb-systemd-invoke start patroni.service\n".to_owned()),
        (
            "invoke-rc.d --skip-systemd-native ssh restart",
            "invoke-rc.d --skip-systemd-native ssh restart\n".to_owned(),
        ),
        ("deb-systemd-invoke stop 'postgresql@17-*'", "deb-systemd-invoke stop postgresql@17-*\n".to_owned()),
        (
            "deb-systemd-invoke stop patroni-x.service",
            "deb-systemd-invoke stop patroni-x.service\n".to_owned(),
        ),
    ] {
        assert_eq!(run_with_held_units(call), expected, "{call}");
    }
}

/// The wrappers that a killed run leaves behind must not affect later commands.
#[test]
fn wrappers_left_by_a_killed_run_hold_no_units() {
    let dir = tempfile::tempdir().unwrap();
    write_stub(dir.path(), "invoke-rc.d", "echo \"asked: $*\"");
    run("dash", dir.path(), "hac_hold patroni.service; kill -9 $$");
    assert!(dir.path().join("state/hold/invoke-rc.d").is_file());
    let later = run("dash", dir.path(), "invoke-rc.d patroni restart");
    assert_eq!(stdout_text(&later), "asked: patroni restart\n");
}

/// A process named `unattended-upgr` that holds a lock the way apt does, until it is dropped.
struct AptLockHolder(std::process::Child);

impl AptLockHolder {
    fn new(file: &Path) -> Self {
        let program = "use Fcntl; $0 = 'unattended-upgr'; open my $f, '>', $ARGV[0] or die; \
             my $l = pack 's s x4 q q i x4', F_WRLCK, 0, 0, 0, 0; fcntl $f, F_SETLK, $l or die $!; print qq(held\\n); close STDOUT; sleep 60";
        let mut perl = Command::new("perl");
        let mut child =
            perl.args(["-e", program]).arg(file).stdout(std::process::Stdio::piped()).spawn().unwrap();
        let mut stdout = String::new();
        child.stdout.take().unwrap().read_to_string(&mut stdout).unwrap();
        assert_eq!(stdout, "held\n");
        Self(child)
    }
}

impl Drop for AptLockHolder {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

/// The process that holds the apt lock is reported and left running. A lock file that no process
/// holds causes no wait.
#[test]
fn the_apt_lock_holder_is_waited_for_and_reported() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let lock = dir.path().join("lock");
        write_stub(dir.path(), "apt-get", "echo \"asked: $*\"");
        // Stub out `sleep` so that waiting takes no time.
        write_stub(dir.path(), "sleep", "[ ! -e \"$HAC_STATE/end\" ] || kill \"$(cat \"$HAC_STATE/end\")\"");
        fs::create_dir(dir.path().join("state")).unwrap();
        let script = format!(
            "hac_nonce=N HAC_APT_LOCKS='/nowhere {}' HAC_APT_SECONDS=7; hac_apt update && echo done",
            lock.display()
        );
        fs::write(&lock, "").unwrap();
        let apt_call = "asked: -o DPkg::Lock::Timeout=7 -o APT::Status-Fd=5 -q update\ndone\n";
        assert_eq!(stdout_text(&run(shell, dir.path(), &script)), apt_call);

        let holder = AptLockHolder::new(&lock);
        let by = format!("held by unattended-upgr (pid {})", holder.0.id());
        let refused = stdout_text(&run(shell, dir.path(), &script));
        let waits = |seconds: u32| format!("N waits apt {by} for {seconds} s\n");
        let expected = format!(
            "{}{}timed out after 7 s waiting for the apt lock, {by}; the process was left running: wait for it to finish or stop it, then apply again\n",
            waits(0),
            waits(5)
        );
        assert_eq!(refused, expected, "{shell}");

        fs::write(dir.path().join("state/end"), holder.0.id().to_string()).unwrap();
        let freed = stdout_text(&run(shell, dir.path(), &script));
        let number = |line: &str| line.strip_prefix("N free apt ").and_then(|s| s.parse::<u32>().ok());
        assert!(freed.starts_with(&waits(0)) && freed.ends_with(apt_call), "{shell}: {freed}");
        assert!(freed.lines().any(|line| number(line).is_some_and(|n| n > 0 && n < 7)), "{shell}: {freed}");
    }
}

/// Progress lines name the current package and the total. Other output and the exit status of apt
/// are passed through.
#[test]
fn apt_progress_is_reported() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let apt_script = "echo 'dlstatus:1:9:Retrieving file 1 of 4'
            echo '1 upgraded, 2 newly installed, 3 to remove and 4 not upgraded.'
            echo 'pmstatus:dpkg-exec:0.0:Running dpkg'; echo 'dlstatus:1:2:Retrieving'
            echo 'Get:1 http://a trixie/main amd64 patroni all 4.0 [5 kB]'; echo 'dlstatus:1:2.5:Retrieving file 1 of 2'
            echo 'dlstatus:1:60:Retrieving file 1 of 2 (3s remaining)'; echo 'Get:2 file:/srv ./ etcd 3.5 [12 MB]'
            echo 'dlstatus:2:70:Retrieving file 2 of 2 (1s remaining)'
            echo 'pmstatus:patroni:5.2:Unpacking patroni (amd64)'; echo 'pmstatus:etcd:9:Removing etcd (amd64)'
            echo 'pmstatus:etcd:12:Removing etcd (amd64)'
            echo 'pmstatus:patroni:50:Configuring patroni (amd64)'; echo 'E: no room' >&2; exit 100";
        write_stub(dir.path(), "apt-get", apt_script);
        let script = "set -e; hac_nonce=N HAC_APT_LOCKS=/nowhere; hac_apt install a || echo \"it ended with $?\"; hac_apt install a; echo never";
        let once = "1 upgraded, 2 newly installed, 3 to remove and 4 not upgraded.
Get:1 http://a trixie/main amd64 patroni all 4.0 [5 kB]\nN does downloading patroni, 1 of 2
Get:2 file:/srv ./ etcd 3.5 [12 MB]\nN does downloading etcd, 2 of 2
N does unpacking patroni, 1 of 6\nN does removing etcd, 1 of 6\nN does setting up patroni, 1 of 6\nE: no room\nN cause no room\n";
        assert_eq!(
            stdout_text(&run(shell, dir.path(), script)),
            format!("{once}it ended with 100\n{once}"),
            "{shell}"
        );
    }
}
