//! Tests of the secrets store.

use std::process::Command;

use tempfile::TempDir;

use super::*;
use crate::secrets::{BUILTIN_SECRETS, CaRotationStage, purpose};

/// Generates an age key file in `dir` and returns its public key.
fn generate_key_file(dir: &TempDir, name: &str) -> String {
    let path = dir.path().join(name);
    let output = Command::new("age-keygen").arg("-o").arg(&path).output().unwrap();
    assert!(output.status.success());
    let stderr_text = String::from_utf8(output.stderr).unwrap();
    stderr_text.trim().strip_prefix("Public key: ").unwrap().to_owned()
}

fn store(dir: &TempDir, recipients: &[&str], key: &str) -> SecretsStore {
    let keys = DecryptionPaths { identity_file: Some(dir.path().join(key)), ..DecryptionPaths::default() };
    let recipients = recipients.iter().map(|one| (*one).to_owned()).collect();
    SecretsStore::for_inventory(&dir.path().join("cluster.toml"), recipients, keys)
}

fn new_secrets() -> Secrets {
    Secrets::generate("cold", 1_790_000_000).unwrap()
}

/// Returns the names of the secrets files and temporary files in `dir`.
fn files(dir: &TempDir) -> Vec<String> {
    let names =
        fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> =
        names.filter(|name| name.contains("hacluster") || name.contains("secrets")).collect();
    names.sort();
    names
}

#[test]
fn a_plaintext_file_is_private_and_create_never_overwrites_it() {
    let dir = tempfile::tempdir().unwrap();
    let store = store(&dir, &[], "none");
    assert!(store.path().ends_with("secrets.toml"));
    assert_eq!(store.load().unwrap(), None);
    let secrets = new_secrets();
    store.create(&secrets).unwrap();
    assert_eq!(fs::metadata(store.path()).unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(store.load().unwrap(), Some(secrets.clone()));
    assert!(store.create(&secrets).unwrap_err().to_string().contains("already exists"));
    let more = secrets.with_generated(&["postgres-app", "etcd.root"]);
    assert_eq!(more.get("etcd.root"), secrets.get("etcd.root"));
    store.replace(&more).unwrap();
    assert_eq!(store.load().unwrap(), Some(more));
    assert_eq!(files(&dir), ["secrets.toml"]);
    fs::set_permissions(store.path(), fs::Permissions::from_mode(0o644)).unwrap();
    let error = store.load().unwrap_err().to_string();
    assert!(error.contains("mode 0644") && error.contains("chmod 600"), "{error}");
    fs::write(store.path(), "authority_key = \"hunter2\"\noops\n").unwrap();
    fs::set_permissions(store.path(), fs::Permissions::from_mode(0o600)).unwrap();
    let error = store.load().unwrap_err().to_string();
    assert!(error.contains("secrets.toml:2: invalid secrets file: key with no value"), "{error}");
    fs::write(store.path(), "version = \"hunter2\"\n").unwrap();
    let error = store.load().unwrap_err().to_string();
    assert!(
        error.contains(":1: invalid secrets file: expected u32;") && !error.contains("hunter2"),
        "{error}"
    );
}

#[test]
fn only_recipients_can_read_an_encrypted_file() {
    let dir = tempfile::tempdir().unwrap();
    let (mine, theirs) = (generate_key_file(&dir, "mine"), generate_key_file(&dir, "theirs"));
    generate_key_file(&dir, "stranger");
    let ssh = dir.path().join("ssh");
    let made_key =
        Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(&ssh).status();
    assert!(made_key.unwrap().success());
    let public = fs::read_to_string(ssh.with_extension("pub")).unwrap();
    let recipients = [mine.as_str(), theirs.as_str(), public.trim()];
    let secrets = new_secrets();
    store(&dir, &recipients, "mine").create(&secrets).unwrap();
    assert_eq!(files(&dir), ["secrets.age"]);
    let text = fs::read_to_string(dir.path().join("secrets.age")).unwrap();
    assert!(secrets.iter().all(|(name, value)| !text.contains(value.expose()) && !text.contains(name)));
    for reader in ["mine", "theirs", "ssh"] {
        assert_eq!(store(&dir, &[], reader).load().unwrap(), Some(secrets.clone()), "{reader}");
    }
    let error = store(&dir, &recipients, "stranger").load().unwrap_err().to_string();
    assert!(error.contains("secrets.age: cannot decrypt: no key matches a recipient ("), "{error}");
    assert!(error.contains("/stranger)"), "{error}");
    let error = store(&dir, &recipients, "absent").load().unwrap_err().to_string();
    assert!(error.contains("--identity FILE or HACLUSTER_AGE_KEY_FILE (looked for "), "{error}");
}

/// A write that this machine could not decrypt fails and leaves the existing file unchanged.
#[test]
fn a_write_that_would_lock_the_user_out_fails() {
    let dir = tempfile::tempdir().unwrap();
    let (mine, theirs) = (generate_key_file(&dir, "mine"), generate_key_file(&dir, "theirs"));
    let secrets = new_secrets();
    store(&dir, &[&mine], "mine").create(&secrets).unwrap();
    let before = fs::read(dir.path().join("secrets.age")).unwrap();
    let error = store(&dir, &[&theirs], "mine").replace(&secrets).unwrap_err();
    assert!(error.to_string().contains("no key matches a recipient"), "{error}");
    let error = store(&dir, &[], "mine").replace(&secrets).unwrap_err();
    assert!(error.to_string().contains("has no recipients"), "{error}");
    assert_eq!(fs::read(dir.path().join("secrets.age")).unwrap(), before);
    assert_eq!(files(&dir), ["secrets.age"]);
}

/// The error for a corrupt file must not include any of its content.
#[test]
fn corruption_is_reported_without_leaking_content() {
    let dir = tempfile::tempdir().unwrap();
    let mine = generate_key_file(&dir, "mine");
    let store = store(&dir, &[&mine], "mine");
    let secrets = new_secrets();
    store.create(&secrets).unwrap();
    let path = dir.path().join("secrets.age");
    let whole = fs::read(&path).unwrap();
    let mut flipped = whole.clone();
    let at = whole.len() / 2;
    flipped[at] = if whole[at] == b'A' { b'B' } else { b'A' };
    for bytes in [&flipped[..], &whole[..at], b"", b"hunter2\n"] {
        fs::write(&path, bytes).unwrap();
        let error = format!("{0} {0:?}", store.load().unwrap_err());
        assert!(error.contains("corrupt or truncated") && !error.contains("hunter2"), "{error}");
        assert!(secrets.iter().all(|(_, value)| !error.contains(value.expose())));
    }
}

#[test]
fn encrypting_replaces_the_plaintext_file_and_having_both_is_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let mine = generate_key_file(&dir, "mine");
    let secrets = new_secrets();
    store(&dir, &[], "mine").create(&secrets).unwrap();
    let sealing = store(&dir, &[&mine], "mine");
    assert_eq!(sealing.form().unwrap(), Some(SecretsFileForm::Plain));
    sealing.encrypt(&secrets).unwrap();
    assert_eq!(files(&dir), ["secrets.age"]);
    assert_eq!(sealing.load().unwrap(), Some(secrets));
    fs::write(dir.path().join("secrets.toml"), "").unwrap();
    let error = sealing.load().unwrap_err().to_string();
    assert!(error.contains("both ") && error.contains("remove the older one"), "{error}");
}

#[test]
fn the_store_lock_is_exclusive() {
    let dir = tempfile::tempdir().unwrap();
    let store = store(&dir, &[], "none");
    let held = store.lock().unwrap();
    assert!(store.lock().unwrap_err().to_string().contains("another hacluster"));
    drop(held);
    store.lock().unwrap();
}

/// Every previous value of a secret is kept, because hosts that have not been updated yet may use any of
/// them.
#[test]
fn previous_builtin_values_are_kept_until_the_rollout_completes() {
    let dir = tempfile::tempdir().unwrap();
    let store = store(&dir, &[], "none");
    let secrets = new_secrets().with_generated(&["postgres-app"]);
    let first = secrets.get("etcd.root").unwrap().clone();
    let rotated = secrets.rotated(&["etcd.root", "postgres-app"]);
    let second = rotated.get("etcd.root").unwrap().clone();
    let chosen = rotated
        .set("etcd.root", Secret::new("chosen by somebody"))
        .set("etcd.root", Secret::new("chosen by somebody"));
    assert_eq!(
        chosen.current_and_previous("etcd.root"),
        [Secret::new("chosen by somebody"), second.clone(), first.clone()]
    );
    assert_eq!(chosen.current_and_previous("postgres-app").len(), 1);
    store.create(&chosen).unwrap();
    assert_eq!(store.load().unwrap(), Some(chosen.clone()));
    assert_eq!(chosen.mask().redact(first.expose()), "(etcd.root, previous value)");
    let settled = chosen.after_rollout().unwrap();
    assert_eq!(settled.current_and_previous("etcd.root"), [Secret::new("chosen by somebody")]);
    assert!(settled.after_rollout().is_none());
}

#[test]
fn each_builtin_secret_has_a_distinct_description() {
    let descriptions: std::collections::BTreeSet<&str> =
        BUILTIN_SECRETS.iter().filter_map(|name| purpose(name)).collect();
    assert_eq!(descriptions.len(), BUILTIN_SECRETS.len());
    assert_eq!(purpose("redis"), None);
}

#[test]
fn a_missing_key_error_explains_how_to_get_access() {
    let error = |source| SecretsError::Age { path: "secrets.age".to_owned(), source };
    let not_for_us = error(AgeError::NoMatchingKey { keys: "one".to_owned() });
    assert!(not_for_us.is_missing_key() && not_for_us.hints()[0].contains("hacluster secrets rekey"));
    let damaged = error(AgeError::Corrupt);
    assert!(!damaged.is_missing_key() && damaged.hints() == [crate::secrets::recover_hint()]);
}

#[test]
fn twelve_characters_are_enough() {
    let weak = |value: &str| new_secrets().set("app", Secret::new(value)).weakness_warnings().len();
    assert_eq!([weak("eleven char"), weak("twelve chars")], [1, 0]);
}

#[test]
fn a_secret_deleted_in_the_editor_is_removed() {
    let before = new_secrets();
    let edited = before.edited("app = \"a value of its own\"\n").unwrap();
    assert_eq!(edited.iter().map(|(name, _)| name).collect::<Vec<_>>(), ["app"]);
}

#[test]
fn each_ca_rotation_stage_reports_its_progress() {
    let stages = [CaRotationStage::Trust, CaRotationStage::Issue, CaRotationStage::Drop];
    assert_eq!(
        stages.map(|stage| &stage.description()[..12]),
        ["stage 1 of 3", "stage 2 of 3", "stage 3 of 3"]
    );
    let done = ["trusts both", "issued by the new CA", "No host trusts"];
    assert!(stages.iter().zip(done).all(|(stage, expected)| stage.completion_message().contains(expected)));
}

#[test]
fn a_file_saved_with_crlf_and_a_byte_order_mark_holds_the_same_secrets() {
    let dir = tempfile::tempdir().unwrap();
    let store = store(&dir, &[], "key");
    let secrets = new_secrets().set("windows", Secret::new("one\r\ntwo\n"));
    store.create(&secrets).unwrap();
    let text = fs::read_to_string(store.path()).unwrap();
    fs::write(store.path(), format!("\u{feff}{}", text.replace('\n', "\r\n"))).unwrap();
    assert_eq!(store.load().unwrap(), Some(secrets));
}

#[test]
fn an_encrypted_file_and_its_key_may_have_crlf() {
    let dir = tempfile::tempdir().unwrap();
    let store = store(&dir, &[&generate_key_file(&dir, "key")], "key");
    let secrets = new_secrets();
    store.create(&secrets).unwrap();
    for (path, mark) in [(store.path().to_owned(), ""), (dir.path().join("key"), "\u{feff}")] {
        let text = fs::read_to_string(&path).unwrap();
        fs::write(path, format!("{mark}{}", text.replace('\n', "\r\n"))).unwrap();
    }
    assert_eq!(store.load().unwrap(), Some(secrets));
}

#[test]
fn a_newer_format_is_refused_and_does_not_count_as_lost() {
    let dir = tempfile::tempdir().unwrap();
    let store = store(&dir, &[], "key");
    store.create(&new_secrets()).unwrap();
    let text = fs::read_to_string(store.path()).unwrap();
    fs::write(store.path(), text.replace("version = 1\n", "version = 2\nunknown = true\n")).unwrap();
    let error = store.load().unwrap_err();
    assert!(matches!(&error, SecretsError::NewerFormat(format) if format.found == 2), "{error}");
    assert!(!error.is_lost());
}
