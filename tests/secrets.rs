//! Tests of `hacluster secrets`. No test here contacts a host.

mod ca_rotation;

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use hacluster::secrets::{DecryptionPaths, Secrets, SecretsStore};

use crate::cli::{CliOutput, TestProject, VALID_INVENTORY, decode_output};

/// A project directory with an inventory, generated secrets and the operator's age key.
struct SecretsFixture {
    project: TestProject,
    secrets: Secrets,
    own_recipient: String,
}

impl SecretsFixture {
    fn new() -> Self {
        let project = TestProject::new(VALID_INVENTORY);
        let secrets = Secrets::generate("cold", 1_790_000_000).unwrap();
        SecretsStore::for_inventory(
            &project.path().join("cluster.toml"),
            Vec::new(),
            DecryptionPaths::default(),
        )
        .create(&secrets)
        .unwrap();
        let own_recipient = generate_key(&project, "mine");
        Self { project, secrets, own_recipient }
    }

    /// Creates the fixture and encrypts its secrets to the operator's key and to `recipients`.
    fn encrypted(recipients: &[&str]) -> Self {
        let fixture = Self::new();
        let mut all = vec![fixture.own_recipient.as_str()];
        all.extend(recipients);
        fixture.set_recipients(&all);
        let result = fixture.run(&["secrets", "init"], "");
        assert_eq!(result.code, 0, "{}", result.err);
        fixture
    }

    fn set_recipients(&self, recipients: &[&str]) {
        let list = recipients.iter().map(|one| format!("\"{one}\"")).collect::<Vec<_>>().join(", ");
        let text = format!("{VALID_INVENTORY}\n[secrets]\nrecipients = [{list}]\n");
        fs::write(self.file("cluster.toml"), text).unwrap();
    }

    fn file(&self, name: &str) -> PathBuf {
        self.project.path().join(name)
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = self.project.command(arguments);
        command.env("PATH", std::env::var_os("PATH").unwrap()).env("XDG_RUNTIME_DIR", self.project.path());
        command.env("HACLUSTER_AGE_KEY_FILE", self.file("mine"));
        command
    }

    /// Runs a command with `input` on standard input, and asserts that it prints no secret.
    fn run_command(&self, command: &mut Command, input: &str) -> CliOutput {
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        let result = decode_output(child.wait_with_output().unwrap());
        for value in self.secrets.iter().map(|(_, value)| value.expose()).chain(["hunter2-hunter2"]) {
            assert!(
                !result.out.contains(value) && !result.err.contains(value),
                "{}{}",
                result.out,
                result.err
            );
        }
        result
    }

    fn run(&self, arguments: &[&str], input: &str) -> CliOutput {
        self.run_command(&mut self.command(arguments), input)
    }

    fn edit_with(&self, editor: &str) -> CliOutput {
        self.run_command(self.command(&["secrets", "edit"]).env("EDITOR", editor), "")
    }

    fn stored_secrets(&self) -> Secrets {
        let keys = DecryptionPaths { identity_file: Some(self.file("mine")), ..DecryptionPaths::default() };
        SecretsStore::for_inventory(&self.file("cluster.toml"), Vec::new(), keys).load().unwrap().unwrap()
    }

    fn file_names(&self) -> Vec<String> {
        let entries = fs::read_dir(self.project.path()).unwrap();
        let mut names: Vec<String> = entries.map(|e| e.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }
}

/// Generates an age key in the file `name` and returns its public key.
fn generate_key(project: &TestProject, name: &str) -> String {
    let output = Command::new("age-keygen").arg("-o").arg(project.path().join(name)).output().unwrap();
    let stderr = String::from_utf8(output.stderr).unwrap();
    stderr.trim().strip_prefix("Public key: ").unwrap().to_owned()
}

#[test]
fn init_encrypts_plain_secrets_without_changing_them() {
    let fixture = SecretsFixture::new();
    let result = fixture.run(&["secrets", "init"], "");
    assert!(result.code == 1 && result.err.contains("recipients = [\"age1...\"]"), "{}", result.err);
    fixture.set_recipients(&[&fixture.own_recipient]);
    assert_eq!(fixture.run(&["secrets", "init"], "").code, 0);
    assert_eq!(fixture.file_names(), [".gitignore", "cluster.toml", "mine", "secrets.age"]);
    assert_eq!(fixture.stored_secrets(), fixture.secrets);
    let result = fixture.run(&["secrets", "init"], "");
    assert!(result.code == 1 && result.err.contains("secrets.age already exists"), "{}", result.err);
}

#[test]
fn list_shows_every_name_and_no_value() {
    let fixture = SecretsFixture::new();
    fs::write(
        fixture.file("cluster.toml"),
        format!("{VALID_INVENTORY}\n[[postgres.user]]\nname = \"shop\"\n"),
    )
    .unwrap();
    let result = fixture.run(&["secrets", "list"], "");
    insta::assert_snapshot!(result.out, @"
    NAME                  KIND                   USED FOR
    authority             certificate authority  signs every certificate of the cluster
    etcd.patroni          password               Patroni's etcd user
    etcd.root             password               etcd root user, used only by hacluster
    patroni.rest          password               write access to Patroni's REST API
    postgres-shop         password               postgres.user[0].password (cluster.toml:30) (no value yet)
    postgres.replication  password               role replicator, for streaming replication
    postgres.rewind       password               role rewind_user, for pg_rewind
    postgres.superuser    password               superuser postgres, for network connections
    timescaledb-password  password               timescaledb.password (cluster.toml:27) (no value yet)
    ");
    let result = fixture.run(&["--json", "secrets", "list"], "");
    assert!(result.out.contains("\"name\":\"etcd.root\""), "{}", result.out);
}

#[test]
fn set_reads_the_value_only_from_stdin() {
    let fixture = SecretsFixture::encrypted(&[]);
    let result = fixture.run(&["secrets", "set", "shop"], "hunter2-hunter2\n");
    assert_eq!(
        (result.code, result.err.contains("This secret is not used yet")),
        (0, true),
        "{}",
        result.err
    );
    assert_eq!(fixture.stored_secrets().get("shop").unwrap().expose(), "hunter2-hunter2");
    for (arguments, input, expected) in [
        (&["secrets", "set", "shop", "hunter2-hunter2"][..], "", "unexpected argument"),
        (&["secrets", "set", "shop"], "", "the value is empty"),
        (&["secrets", "set", "Shop !"], "x", "not allowed"),
        (&["secrets", "set", "authority"], "x", "cannot set the CA"),
        (&["secrets", "rotate", "shpo"], "", "did you mean shop?"),
    ] {
        let before = fs::read(fixture.file("secrets.age")).unwrap();
        let mut command = fixture.command(arguments);
        let output = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let mut child = output.unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        let result = decode_output(child.wait_with_output().unwrap());
        assert!(result.code == 1 && result.err.contains(expected), "{arguments:?}: {}", result.err);
        assert_eq!(fs::read(fixture.file("secrets.age")).unwrap(), before);
    }
    assert_eq!(fixture.run(&["secrets", "rotate", "shop"], "").code, 0);
    assert_eq!(fixture.stored_secrets().get("shop").unwrap().expose().len(), 32);
}

/// Each reason why the secrets cannot be read produces its own clear error.
#[test]
fn unreadable_secrets_files_have_distinct_errors() {
    let fixture = SecretsFixture::encrypted(&[]);
    generate_key(&fixture.project, "stranger");
    let ciphertext = fs::read_to_string(fixture.file("secrets.age")).unwrap();
    let error = |identity: &str| {
        let result = fixture.run_command(
            fixture.command(&["plan"]).env("HACLUSTER_AGE_KEY_FILE", fixture.file(identity)),
            "",
        );
        assert_eq!(result.code, 1);
        let dir_prefix = format!("{}/", fixture.project.path().display());
        result.err.replace(&dir_prefix, "")
    };
    insta::assert_snapshot!(error("stranger"), @"
    error: secrets.age: cannot decrypt: no key matches a recipient (tried stranger)
    hint: pass the right key or the recovery key with --identity FILE, or have a colleague add your public key to `recipients` in [secrets] and run `hacluster secrets rekey`
    hint: if the file or its key is lost, `hacluster secrets recover` rebuilds the secrets from the nodes
    ");
    insta::assert_snapshot!(error("absent"), @"
    error: the --identity file absent does not exist
    hint: set --identity or HACLUSTER_AGE_KEY_FILE to the private key that decrypts secrets.age
    ");
    fs::set_permissions(fixture.file("stranger"), fs::Permissions::from_mode(0o644)).unwrap();
    insta::assert_snapshot!(error("stranger"), @"error: secrets.age: stranger: readable by others (mode 0644), so it is not used; run `chmod 600 stranger`");
    fs::write(fixture.file("secrets.age"), ciphertext.replace(&ciphertext[90..93], "AAA")).unwrap();
    insta::assert_snapshot!(error("mine"), @"
    error: secrets.age: the encrypted file is corrupt or truncated; restore it from git or a backup
    hint: if the file or its key is lost, `hacluster secrets recover` rebuilds the secrets from the nodes
    ");
    fs::write(fixture.file("secrets.age"), &ciphertext).unwrap();
    fs::write(fixture.file("secrets.toml"), "").unwrap();
    insta::assert_snapshot!(error("mine"), @"error: both secrets.toml and secrets.age exist; remove the older one");
    fs::remove_file(fixture.file("secrets.toml")).unwrap();
    // No other program is needed.
    let result = fixture.run_command(fixture.command(&["secrets", "rekey"]).env("PATH", "/nonexistent"), "");
    assert_eq!(result.code, 0, "{}", result.err);
    // Validating the inventory needs no key.
    let result = fixture.run_command(fixture.project.command(&["validate"]).env("PATH", "/nonexistent"), "");
    assert_eq!(result.code, 0, "{}", result.err);
}

#[test]
fn edit_leaves_no_temporary_files() {
    let fixture = SecretsFixture::encrypted(&[]);
    let before = fixture.file_names();
    let result = fixture.edit_with(r#"sh -c 'echo "shop = \"hunter2-hunter2\"" >>"$0"; touch "$0~"'"#);
    assert_eq!(result.code, 0, "{}", result.err);
    assert!(result.out.contains("Changed shop"), "{}", result.out);
    assert_eq!(fixture.stored_secrets().get("shop").unwrap().expose(), "hunter2-hunter2");
    assert_eq!(fixture.file_names(), before);
    for (editor, expected) in [
        ("sh -c 'echo \"x = \\\"hunter2-hunter2\\\"\" >>\"$0\"; kill -9 $$'", "the editor failed ("),
        ("sh -c 'echo \"hunter2-hunter2\" >>\"$0\"'", "expected NAME = \"value\""),
        ("sh -c ': >\"$0\"'", "cannot remove the required secret etcd.root"),
    ] {
        let result = fixture.edit_with(editor);
        assert!(result.code == 1 && result.err.contains(expected), "{editor}: {}{}", result.out, result.err);
        assert_eq!(fixture.file_names(), before);
    }
    // Without a terminal, the editor's output could end up in a log, and the editor must not wait
    // for input.
    let result = fixture.edit_with(r#"sh -c 'cat "$0"; cat "$0" >&2; read -r line; exit 3'"#);
    assert!(result.code == 1 && result.err.contains("the editor failed (exit status: 3)"), "{}", result.err);
    let result = fixture.run(&["secrets", "edit"], "");
    assert!(
        result.code == 1 && result.err.contains("cannot start an editor without a terminal"),
        "{}",
        result.err
    );
    assert!(fixture.edit_with("true").out.contains("Nothing was changed"));
}

#[test]
fn rekey_adds_recipients_and_changes_need_the_lock() {
    let fixture = SecretsFixture::encrypted(&[]);
    let other_recipient = generate_key(&fixture.project, "theirs");
    let as_other_user = || {
        let mut command = fixture.command(&["secrets", "list"]);
        command.env("HACLUSTER_AGE_KEY_FILE", fixture.file("theirs"));
        command
    };
    assert_eq!(fixture.run_command(&mut as_other_user(), "").code, 1);
    fixture.set_recipients(&[&fixture.own_recipient, &other_recipient]);
    let result = fixture.run(&["secrets", "rekey"], "");
    assert!(result.code == 0 && result.out.contains(&other_recipient), "{}", result.err);
    assert_eq!(fixture.run_command(&mut as_other_user(), "").code, 0);
    // The operator who writes the file must still be able to decrypt it.
    fixture.set_recipients(&[&other_recipient]);
    let result = fixture.run(&["secrets", "rekey"], "");
    assert!(result.code == 1 && result.err.contains("no key matches a recipient"), "{}", result.err);
    assert_eq!(fixture.stored_secrets(), fixture.secrets);
    let store =
        SecretsStore::for_inventory(&fixture.file("cluster.toml"), Vec::new(), DecryptionPaths::default());
    let held = store.lock().unwrap();
    let result = fixture.run(&["secrets", "rotate", "shop"], "");
    assert!(result.code == 1, "{}", result.out);
    drop(held);
}
