//! Tests of SSH key selection and passphrase prompts.

use std::os::unix::fs::PermissionsExt as _;

use tempfile::TempDir;

use super::*;

/// A test-only key from `ssh-keygen -a 1`, with the passphrase "secret words".
const ENCRYPTED_KEY: &str = "-----BEGIN OPENSSH PRIVATE KEY-----\n\
    b3BlbnNzaC1rZXktdjEAAAAACmFlczI1Ni1jdHIAAAAGYmNyeXB0AAAAGAAAABCnIse6w/\n\
    fg42wtsI2y42IVAAAAAQAAAAEAAAAzAAAAC3NzaC1lZDI1NTE5AAAAILMbsqmvX8kBZhj0\n\
    jVa7a+EnnOjqG/xn2hMe5ZasjdUpAAAAkBw/2DybHEHlT/knc5r0rXdL+aLIVdr+EGCjU2\n\
    EuurtJXxfDcA/9qm9jCM4DTgY5w7+UrVQttaujCb+0wTiBD27V1DKke9ZduRkROO8i6VQe\n\
    csapfdmlE3gZh9I/SQkeals0AJs4KHb039yLHGFaFWmqr0yGm7LnpAi1PDmxEU3dsYKi65\n\
    +/QidVQ9zUYPp73A==\n\
    -----END OPENSSH PRIVATE KEY-----\n";
const PLAIN_KEY: &str = "-----BEGIN OPENSSH PRIVATE KEY-----\n\
    b3BlbnNzaC1rZXktdjEAAAAABG5vbmUAAAAEbm9uZQAAAAAAAAABAAAAMwAAAAtzc2gtZW\n\
    QyNTUxOQAAACCkKMPA0eKRuF3iFw8T7Zu3U2ysI7dNpV83FtqlP7RCNwAAAIhZs8WsWbPF\n\
    rAAAAAtzc2gtZWQyNTUxOQAAACCkKMPA0eKRuF3iFw8T7Zu3U2ysI7dNpV83FtqlP7RCNw\n\
    AAAEA/QBDwWD1UZH4NqcMJSmrq9AaBAnM0IOl8mV/ZufeBraQow8DR4pG4XeIXDxPtm7dT\n\
    bKwjt02lXzcW2qU/tEI3AAAABHRlc3QB\n\
    -----END OPENSSH PRIVATE KEY-----\n";

/// Creates a temporary directory with key files, each given as name, content and mode.
fn key_dir(files: &[(&str, &str, u32)]) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    for (name, text, mode) in files {
        let path = dir.path().join(name);
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(*mode)).unwrap();
    }
    dir
}

/// Loads the key files, and returns the result and the number of passphrase prompts.
fn load_keys(
    dir: &TempDir,
    files: &[&str],
    is_explicit: bool,
    answers: &[&str],
) -> (Result<Keyring, Failure>, usize) {
    let files = SshKeyFiles { paths: files.iter().map(|name| dir.path().join(name)).collect(), is_explicit };
    let mut prompts = 0;
    let mut ask = |_: &Path, again: bool| {
        assert_eq!(again, prompts > 0);
        let answer = answers.get(prompts).map(|answer| Secret::new(*answer));
        prompts += 1;
        Ok(answer)
    };
    let keyring = read_key_files(&files, false)
        .and_then(|(keyring, locked)| resolve_encrypted_keys(keyring, &locked, &[], is_explicit, &mut ask));
    (keyring, prompts)
}

fn summarize(keyring: Result<Keyring, Failure>, dir: &TempDir) -> String {
    let text = match keyring {
        Ok(keyring) => format!("{} usable; {}", keyring.identities.len(), keyring.skipped.join(", ")),
        Err(failure) => format!("{} | {}", failure.message, failure.hints.join(" ")),
    };
    text.replace(&format!("{}/", dir.path().display()), "")
}

/// A test case: the files, whether the inventory names them, the passphrases entered, the expected
/// result and the expected number of prompts.
type KeyCase = (&'static [&'static str], bool, &'static [&'static str], &'static str, usize);

const ABSENT: &str = "SSH key file absent does not exist | set `key` in [ssh] to an authorized private key, or omit it to use ~/.ssh/id_ed25519";

const KEY_CASES: &[KeyCase] = &[
    (&["open"], true, &[], "1 usable; ", 0),
    (&["absent"], true, &[], ABSENT, 0),
    (&["absent", "open"], false, &[], "1 usable; ", 0),
    (&["locked"], true, &["secret words"], "1 usable; ", 1),
    (&["locked"], true, &["wrong", "secret words"], "1 usable; ", 2),
    (
        &["locked"],
        true,
        &["a", "b", "c", "secret words"],
        "incorrect passphrase for locked | try again, or run `ssh-add locked`",
        3,
    ),
    (
        &["locked"],
        true,
        &[],
        "cannot prompt for the passphrase of locked without a terminal | \
             start an agent (`eval $(ssh-agent)`), then run `ssh-add locked`",
        1,
    ),
    (&["locked"], false, &["secret words"], "1 usable; ", 1),
    (&["locked"], false, &[], "0 usable; locked (needs a passphrase: run `ssh-add locked`)", 1),
    // No passphrase is requested if another key may work.
    (&["locked", "open"], false, &[], "1 usable; locked (needs a passphrase: run `ssh-add locked`)", 0),
    (&["wide"], true, &[], "private key wide is accessible to other users (mode 0644) | chmod 600 wide", 0),
    (
        &["wide", "open"],
        false,
        &[],
        "1 usable; wide (private key wide is accessible to other users (mode 0644): chmod 600 wide)",
        0,
    ),
];

#[test]
fn keys_are_used_prompted_for_or_skipped() {
    let dir =
        key_dir(&[("locked", ENCRYPTED_KEY, 0o600), ("open", PLAIN_KEY, 0o600), ("wide", PLAIN_KEY, 0o644)]);
    for (names, is_explicit, answers, wanted, expected_prompts) in KEY_CASES {
        let (keyring, prompts) = load_keys(&dir, names, *is_explicit, answers);
        assert_eq!(
            (summarize(keyring, &dir).as_str(), prompts),
            (*wanted, *expected_prompts),
            "{names:?} {is_explicit}"
        );
    }
}

#[tokio::test]
async fn missing_key_is_reported_as_a_local_error() {
    let dir = key_dir(&[("wide", PLAIN_KEY, 0o644)]);
    let files =
        SshKeyFiles { paths: ["id", "wide"].map(|name| dir.path().join(name)).into(), is_explicit: false };
    let error_text = async |agent| {
        let failure = load_keyring(&files, agent).await.unwrap_err();
        failure
            .text(crate::report::ui::OutputStyle::default())
            .replace(&format!("{}/", dir.path().display()), "")
    };
    assert_eq!(
        error_text(None).await,
        "error: no usable SSH private key was found on this machine\n\
         hint: looked for id, wide; no SSH agent is in use\n\
         hint: skipped wide (private key wide is accessible to other users (mode 0644): chmod 600 wide)\n\
         hint: create a key with `ssh-keygen -t ed25519`, load one with `ssh-add FILE`, or set `key` in [ssh]\n"
    );
    let with_dead_agent = error_text(Some(dir.path().join("agent"))).await;
    assert!(
        with_dead_agent.contains("looked for id, wide; the SSH agent at agent has no keys\n"),
        "{with_dead_agent}"
    );
}

#[test]
fn key_held_by_the_agent_needs_no_passphrase() {
    let dir = key_dir(&[("locked", ENCRYPTED_KEY, 0o600)]);
    let files = SshKeyFiles { paths: vec![dir.path().join("locked")], is_explicit: true };
    let (keyring, locked) = read_key_files(&files, false).unwrap();
    let held: Vec<_> = locked[0].public.clone().into_iter().collect();
    let keyring =
        resolve_encrypted_keys(keyring, &locked, &held, true, &mut |_, _| panic!("somebody was asked"))
            .unwrap();
    assert_eq!((keyring.locked, keyring.skipped.len()), (held, 0));
}
