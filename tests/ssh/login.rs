//! Tests of SSH authentication with key files, certificates and agents, and of the errors for
//! rejected keys.

use std::os::unix::fs::PermissionsExt;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use hacluster::transport::identity::{self, KeyError, KeyFile};
use hacluster::transport::{Connection, Dialer, Keyring, SshTarget, TransportError, agent_keys};

use super::sshd::{TestSshd, agent_keyring, eventually, keygen, keyring};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_login_lists_what_was_tried() {
    let daemon = TestSshd::start();
    keygen(&daemon.path("stranger"), &["-t", "ed25519"]);
    let error = daemon.connect_error(|target| target.keyring = keyring(&[daemon.path("stranger")])).await;
    let TransportError::AuthFailed { tried, .. } = &error else { panic!("{error}") };
    assert!(tried[0].contains("stranger (SHA256:"), "{tried:?}");
    let error = daemon.connect_error(|target| target.keyring = Arc::default()).await;
    assert!(error.to_string().contains("keys tried: none"), "{error}");
    let skipped = Keyring { skipped: vec!["absent (no such file)".into()], ..Keyring::default() };
    let error = daemon.connect_error(|target| target.keyring = Arc::new(skipped)).await;
    assert!(error.to_string().contains("keys tried: absent (no such file)"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_type_of_key_logs_in_and_they_are_tried_in_order() {
    let daemon = TestSshd::start();
    keygen(&daemon.path("stranger"), &["-t", "ed25519"]);
    // The second RSA key uses the PEM format of old OpenSSH versions.
    let types = [
        ("rsa", &["-t", "rsa", "-b", "2048"][..]),
        ("rsa_pem", &["-t", "rsa", "-b", "2048", "-m", "PEM"]),
        ("p256", &["-t", "ecdsa", "-b", "256"]),
        ("p384", &["-t", "ecdsa", "-b", "384"]),
        ("p521", &["-t", "ecdsa", "-b", "521"]),
    ];
    for (name, options) in types {
        keygen(&daemon.path(name), options);
        std::fs::copy(daemon.path(&format!("{name}.pub")), daemon.path("authorized_keys")).unwrap();
        let mut target = daemon.target();
        target.keyring = keyring(&[daemon.path("stranger"), daemon.path(name)]);
        if let Err(error) = Connection::open(&target, &Dialer::default()).await {
            panic!("{name}: {error}");
        }
    }
}

/// The test lowers `MaxAuthTries` from its default of six.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disconnect_after_too_many_keys_is_explained() {
    let daemon = TestSshd::start_with(|_| "MaxAuthTries 2\n".to_owned());
    let strangers = ["a", "b", "c"].map(|name| daemon.path(name));
    for key in &strangers {
        keygen(key, &["-t", "ed25519"]);
    }
    for count in [2, 3] {
        let error = daemon.connect_error(|target| target.keyring = keyring(&strangers[..count])).await;
        assert!(error.to_string().contains("too many attempts (MaxAuthTries)"), "{count}: {error}");
    }
}

/// Signs `name.pub` with the CA in `ca`, passing `options` to `ssh-keygen`.
fn sign(daemon: &TestSshd, name: &str, options: &[&str]) {
    let mut signing = Command::new("ssh-keygen");
    signing.args(["-q", "-I", "me", "-s"]).arg(daemon.path("ca")).args(options);
    assert!(signing.arg(daemon.path(&format!("{name}.pub"))).status().unwrap().success());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn certificate_next_to_a_key_is_offered_if_valid() {
    let daemon = TestSshd::start_with(|dir| {
        keygen(&dir.join("ca"), &["-t", "ed25519"]);
        format!("TrustedUserCAKeys {}/ca.pub\n", dir.display())
    });
    std::fs::write(daemon.path("authorized_keys"), "").unwrap();
    for (name, options) in [("mine", &["-t", "ed25519"][..]), ("mine_rsa", &["-t", "rsa", "-b", "2048"])] {
        keygen(&daemon.path(name), options);
        let login = || daemon.connect_error(|target| target.keyring = keyring(&[daemon.path(name)]));
        let error = login().await;
        assert!(!error.to_string().contains("cert"), "{error}");
        sign(&daemon, name, &["-n", "nobody"]);
        let error = login().await;
        assert!(error.to_string().contains("-cert.pub (a certificate for nobody)"), "{error}");
        sign(&daemon, name, &["-n", "root", "-V", "20200101:20200102"]);
        let error = login().await;
        assert!(error.to_string().contains("-cert.pub (not offered: it expired on 2020-01-0"), "{error}");
        sign(&daemon, name, &["-n", "root", "-V", "-1d:+1d"]);
        let mut target = daemon.target();
        target.keyring = keyring(&[daemon.path(name)]);
        Connection::open(&target, &Dialer::default()).await.unwrap();
    }
}

fn key_error(path: &std::path::Path) -> KeyError {
    match identity::read_key_file(path) {
        Err(error) => error,
        Ok(read) => panic!("it can be used: {read:?}"),
    }
}

#[test]
fn unusable_key_file_reports_the_reason() {
    let dir = tempfile::tempdir().unwrap();
    let key = dir.path().join("key");
    keygen(&key, &["-t", "ed25519"]);
    let mode = |mode| std::fs::set_permissions(&key, std::fs::Permissions::from_mode(mode)).unwrap();
    for others in [0o644, 0o640, 0o660] {
        mode(others);
        let error = key_error(&key);
        assert!(matches!(error, KeyError::Permissions { mode, .. } if mode == others), "{error}");
        assert_eq!(error.hint(), format!("chmod 600 {}", key.display()));
    }
    mode(0o600);
    for (text, why) in [
        ("not a key", "not a private key in a supported format"),
        ("PuTTY-User-Key-File-3: ssh-ed25519\n", "in PuTTY format"),
    ] {
        std::fs::write(&key, text).unwrap();
        assert!(key_error(&key).to_string().contains(why), "{}", key_error(&key));
    }
    assert!(matches!(identity::read_key_file(&dir.path().join("absent")), Ok(KeyFile::Absent)));
}

struct Agent(Child);

impl Drop for Agent {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_agent_logs_in_for_a_locked_key_file() {
    let daemon = TestSshd::start();
    let socket = daemon.path("agent");
    let missing = daemon.connect_error(|target| target.keyring = agent_keyring(&socket)).await;
    assert!(matches!(missing, TransportError::AuthFailed { .. }), "{missing}");
    let child =
        Command::new("ssh-agent").args(["-D", "-a"]).arg(&socket).stdout(Stdio::null()).spawn().unwrap();
    let _agent = Agent(child);
    eventually("the agent's socket", || socket.exists()).await;
    let add = |key: &str| {
        let mut add = Command::new("ssh-add");
        add.arg("-q").arg(daemon.path(key)).env("SSH_AUTH_SOCK", &socket).stdin(Stdio::null());
        assert!(add.status().unwrap().success());
    };
    keygen(&daemon.path("rsa"), &["-t", "rsa", "-b", "2048"]);
    add("rsa");
    add("key");
    assert_eq!(agent_keys(&socket).await.len(), 2);
    let mut target = daemon.target();
    // Encrypt the key file with a passphrase. The agent still holds the same key.
    let mut lock = Command::new("ssh-keygen");
    assert!(
        lock.args(["-q", "-p", "-N", "secret words", "-f"])
            .arg(daemon.path("key"))
            .status()
            .unwrap()
            .success()
    );
    let Ok(KeyFile::Locked(locked)) = identity::read_key_file(&daemon.path("key")) else {
        panic!("not locked")
    };
    let locked: Vec<_> = locked.public.into_iter().collect();
    target.keyring = Arc::new(Keyring { locked, ..Keyring::clone(&agent_keyring(&socket)) });
    Connection::open(&target, &Dialer::default()).await.unwrap();
    std::fs::copy(daemon.path("rsa.pub"), daemon.path("authorized_keys")).unwrap();
    Connection::open(&target, &Dialer::default()).await.unwrap();
    // The agent key that matches the encrypted file is offered first. A key that was already
    // rejected as a file is not offered again through the agent.
    std::fs::write(daemon.path("authorized_keys"), "").unwrap();
    let agent_only = tried_keys(&target).await;
    assert!(agent_only.len() == 2 && agent_only[0].contains(&fingerprint(&daemon, "key")), "{agent_only:?}");
    let files = Keyring { agent: Some(socket), ..Keyring::clone(&keyring(&[daemon.path("rsa")])) };
    let with_file = tried_keys(&SshTarget { keyring: Arc::new(files), ..target }).await;
    assert!(with_file.len() == 2 && with_file[1].contains(&fingerprint(&daemon, "key")), "{with_file:?}");
}

/// Returns the keys that a failed login tried.
async fn tried_keys(target: &SshTarget) -> Vec<String> {
    match Connection::open(target, &Dialer::default()).await {
        Err(TransportError::AuthFailed { tried, .. }) => tried,
        other => panic!("{other:?}"),
    }
}

fn fingerprint(daemon: &TestSshd, key: &str) -> String {
    let listing =
        Command::new("ssh-keygen").arg("-lf").arg(daemon.path(&format!("{key}.pub"))).output().unwrap();
    String::from_utf8(listing.stdout).unwrap().split(' ').nth(1).unwrap().to_owned()
}
