//! Runs a private sshd for a test. It listens only on the loopback address, keeps its keys and
//! configuration in a temporary directory, and stops on drop.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "helpers of tests")]

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use hacluster::transport::identity::{self, KeyFile};
use hacluster::transport::{Connection, Dialer, Keyring, SshTarget, TransportError};
use tempfile::TempDir;

const SSHD: &str = "/usr/sbin/sshd";
pub(super) const SECONDS: fn(u64) -> Duration = Duration::from_secs;

pub(super) struct TestSshd {
    pub(super) dir: TempDir,
    pub(super) port: u16,
    child: Child,
}

impl Drop for TestSshd {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl TestSshd {
    /// Starts sshd with an Ed25519 and an ECDSA host key. The Ed25519 key is pinned, and the key in
    /// `dir/key` is authorized to log in.
    pub(super) fn start() -> Self {
        Self::start_with(|_| String::new())
    }

    /// Starts sshd like `start`, after calling `prepare`, which may create files and returns
    /// additional configuration lines.
    pub(super) fn start_with(prepare: impl FnOnce(&Path) -> String) -> Self {
        assert_prerequisites();
        let dir = TempDir::new().unwrap();
        let at = |name: &str| dir.path().join(name);
        keygen(&at("key"), &["-t", "ed25519"]);
        keygen(&at("host_ed25519"), &["-t", "ed25519"]);
        keygen(&at("host_ecdsa"), &["-t", "ecdsa"]);
        std::fs::copy(at("key.pub"), at("authorized_keys")).unwrap();
        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let extra_config = prepare(dir.path());
        std::fs::write(at("config"), config(dir.path(), port) + &extra_config).unwrap();
        let log = std::fs::File::create(at("log")).unwrap();
        let child = Command::new(SSHD)
            .args(["-D", "-e", "-f"])
            .arg(at("config"))
            .stdin(Stdio::null())
            .stderr(log)
            .spawn()
            .unwrap();
        let daemon = Self { dir, port, child };
        daemon.wait_until_up();
        daemon.pin("host_ed25519");
        daemon
    }

    fn wait_until_up(&self) {
        let start = Instant::now();
        while std::net::TcpStream::connect(("127.0.0.1", self.port)).is_err() {
            assert!(start.elapsed() < SECONDS(5), "sshd did not start: {}", self.read("log"));
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub(super) fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap_or_default()
    }

    /// Makes `host_key` the only key pinned in `dir/known_hosts`.
    pub(super) fn pin(&self, host_key: &str) {
        let key = self.read(&format!("{host_key}.pub"));
        std::fs::write(self.path("known_hosts"), format!("[127.0.0.1]:{} {key}", self.port)).unwrap();
    }

    pub(super) fn target(&self) -> SshTarget {
        SshTarget {
            name: "n1".into(),
            address: "127.0.0.1".into(),
            port: self.port,
            user: "root".into(),
            keyring: keyring(&[self.path("key")]),
            known_hosts: vec![self.path("known_hosts")],
            accept_new: false,
            connect_timeout: SECONDS(5),
            probe_timeout: Duration::ZERO,
            via: None,
            proxy_command: None,
            key_alias: None,
        }
    }

    /// Kills the processes of all open connections. The listening sshd keeps running.
    pub(super) fn kill_connections(&self) {
        // Since OpenSSH 9.8 a grandchild holds the connection, so kill the whole process tree.
        let tree =
            "end() { for p in $(pgrep -P $1); do end $p; kill -KILL $p; done; }; pgrep -P $1 && end $1";
        let parent = self.child.id().to_string();
        let ended = Command::new("sh").args(["-c", tree, "sh", &parent]).output().unwrap();
        assert!(!ended.stdout.is_empty(), "no connection was open");
    }

    pub(super) async fn connect(&self) -> Arc<Connection> {
        match Connection::open(&self.target(), &Dialer::default()).await {
            Ok(connection) => Arc::new(connection),
            Err(error) => panic!("{error}\n{}", self.read("log")),
        }
    }

    /// Applies `change` to the target and returns the error with which the connection then fails.
    pub(super) async fn connect_error(&self, change: impl FnOnce(&mut SshTarget)) -> TransportError {
        let mut target = self.target();
        change(&mut target);
        Connection::open(&target, &Dialer::default()).await.expect_err("the connection was made")
    }
}

/// Returns a keyring that contains only the given key files.
pub(super) fn keyring(paths: &[PathBuf]) -> Arc<Keyring> {
    let read = |path: &PathBuf| match identity::read_key_file(path) {
        Ok(KeyFile::Open(identity)) => identity,
        other => panic!("{other:?}"),
    };
    Arc::new(Keyring { identities: paths.iter().map(read).collect(), ..Keyring::default() })
}

/// Returns a keyring that uses only the agent at `socket`.
pub(super) fn agent_keyring(socket: &Path) -> Arc<Keyring> {
    Arc::new(Keyring { agent: Some(socket.to_owned()), ..Keyring::default() })
}

/// Panics if sshd is missing or the tests do not run as root. Skipping the tests instead would look
/// like a pass.
fn assert_prerequisites() {
    assert!(Path::new(SSHD).exists(), "{SSHD} is missing; fix: apt-get install openssh-server");
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let root = status.lines().any(|line| line.starts_with("Uid:\t0\t"));
    assert!(root, "these tests log in as root and use mount namespaces; fix: run them as root");
    std::fs::create_dir_all("/run/sshd").unwrap(); // sshd's privilege separation directory
}

/// Returns the sshd configuration. It overrides `HOME` so that logins do not spend time in root's
/// shell startup files.
fn config(dir: &Path, port: u16) -> String {
    let dir = dir.display();
    // Since OpenSSH 9.8, sshd blocks clients that abort many connections, as these tests do.
    let lenient = ["-t", "-f", "/dev/null", "-o", "PerSourcePenalties=no", "-h"];
    let config_test = Command::new(SSHD).args(lenient).arg(format!("{dir}/host_ed25519")).output().unwrap();
    let lenient = if config_test.status.success() { "PerSourcePenalties no\n" } else { "" };
    format!(
        "{lenient}ListenAddress 127.0.0.1:{port}\nPidFile none\nUsePAM no\nStrictModes no\n\
         PermitRootLogin prohibit-password\nPasswordAuthentication no\nMaxStartups 100\n\
         AuthorizedKeysFile {dir}/authorized_keys\nSetEnv HOME={dir}\n\
         HostKey {dir}/host_ed25519\nHostKey {dir}/host_ecdsa\n"
    )
}

pub(super) fn keygen(path: &Path, arguments: &[&str]) {
    let mut command = Command::new("ssh-keygen");
    command.args(["-q", "-C", "test", "-f"]).arg(path).args(arguments);
    if !arguments.contains(&"-N") {
        command.args(["-N", ""]);
    }
    assert!(command.status().unwrap().success());
}

/// Polls `check` until it returns true, and panics after 20 s.
pub(super) async fn eventually(what: &str, mut check: impl FnMut() -> bool) {
    // The timeout is generous to allow for a heavily loaded machine.
    let start = Instant::now();
    while start.elapsed() < SECONDS(20) {
        if check() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("not within 20 s: {what}");
}

/// Returns whether any process has `text` in its command line.
pub(super) fn is_running(text: &str) -> bool {
    let processes = std::fs::read_dir("/proc").unwrap().flatten();
    processes
        .filter_map(|entry| std::fs::read(entry.path().join("cmdline")).ok())
        .any(|line| String::from_utf8_lossy(&line).replace('\0', " ").contains(text))
}
