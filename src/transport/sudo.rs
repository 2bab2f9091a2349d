//! Recognizes failures of `sudo -n` from the exit status and standard error.

use super::error::{NoRoot, TransportError};
use super::lack::Lack;
use super::output::Output;

/// The error messages of sudo 1.9 and sudo-rs, each with its cause. The first match wins.
const WORDS: [(&str, Lack); 13] = [
    ("you must have a tty to run sudo", Lack::Terminal),
    ("a password is required", Lack::Password),
    ("interactive authentication is required", Lack::Password),
    ("a terminal is required", Lack::Password),
    ("is not in the sudoers", Lack::Permission),
    ("may not run sudo", Lack::Permission),
    ("is not allowed to", Lack::Permission),
    ("I'm afraid I can't do that", Lack::Permission),
    ("\"no new privileges\" flag is set", Lack::Rights),
    ("must be owned by uid 0 and have the setuid bit set", Lack::Rights),
    ("effective uid is not 0", Lack::Rights),
    ("must be setuid root", Lack::Rights),
    ("account validation failure", Lack::Account),
];

/// The messages printed under sudo's `noexec`, which lets `env` start but not run another program.
const NO_EXEC: [&str; 2] = ["env: 'sh': Permission denied", "env: 'perl': Permission denied"];

/// Returns an error if sudo itself failed, in which case nothing was run.
pub(super) fn check(node: &str, user: &str, output: &Output) -> Result<(), TransportError> {
    if user == "root" || !output.stdout.is_empty() {
        return Ok(());
    }
    let stderr = output.stderr_text();
    let Some(lack) = lack(output.status, &stderr) else { return Ok(()) };
    Err(TransportError::NoRoot(Box::new(NoRoot { node: node.to_owned(), user: user.to_owned(), lack })))
}

fn lack(status: i32, stderr: &str) -> Option<Lack> {
    // Both the status and the message must match, so that a script's own failure is not mistaken
    // for one of sudo.
    match status {
        126 if NO_EXEC.iter().any(|words| stderr.contains(words)) => Some(Lack::Exec),
        // `env` cannot find sudo. Its message is in the host's language, so only the names are
        // matched.
        127 if stderr.lines().any(|line| line.contains("env: ") && line.contains("sudo")) => {
            Some(Lack::Program)
        }
        1 => {
            let says = |(words, _): &&(&str, Lack)| stderr.lines().any(|line| line.contains(words));
            WORDS.iter().find(says).map(|(_, lack)| *lack)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each case is an exit status, the standard error, and the expected cause.
    const SAID: &[(i32, &str, Option<Lack>)] = &[
        (1, "sudo: a password is required\n", Some(Lack::Password)),
        (1, "sudo: unable to resolve host n1\nsudo: a password is required\n", Some(Lack::Password)),
        (1, "sudo: interactive authentication is required\n", Some(Lack::Password)),
        (
            1,
            "ops is not in the sudoers file.\nThis incident has been reported to the administrator.\n",
            Some(Lack::Permission),
        ),
        (1, "Sorry, user ops may not run sudo on n1.\n", Some(Lack::Permission)),
        (
            1,
            "Sorry, user ops is not allowed to execute '/usr/bin/sh -c x' as root on n1.\n",
            Some(Lack::Permission),
        ),
        (1, "sudo: I'm sorry ops. I'm afraid I can't do that\n", Some(Lack::Permission)),
        (1, "sudo: sorry, you must have a tty to run sudo\n", Some(Lack::Terminal)),
        (127, "env: 'sudo': No such file or directory\n", Some(Lack::Program)),
        (127, "env: »sudo«: Datei oder Verzeichnis nicht gefunden\n", Some(Lack::Program)),
        (127, "sh: 7: etcdctl: not found\n", None),
        (1, "sudo: /usr/bin/sudo must be owned by uid 0 and have the setuid bit set\n", Some(Lack::Rights)),
        (
            1,
            "sudo: The \"no new privileges\" flag is set, which prevents sudo from running as root.\n",
            Some(Lack::Rights),
        ),
        (1, "sudo: account validation failure, is your account locked?\n", Some(Lack::Account)),
        (126, "/usr/bin/env: 'sh': Permission denied\n", Some(Lack::Exec)),
        (126, "/usr/bin/env: 'perl': Permission denied\n", Some(Lack::Exec)),
        (127, "sudo: unable to resolve host n1\n/usr/bin/env: 'perl': No such file or directory\n", None),
        (126, "sh: 3: /usr/local/bin/own: Permission denied\n", None),
        (125, "hacluster: the script was truncated, nothing was run\n", None),
        (1, "sudo: unable to resolve host n1\ngrep: no such file\n", None),
        (2, "sudo: a password is required\n", None),
    ];

    #[test]
    fn what_sudo_says_tells_what_is_missing() {
        for (status, stderr, wanted) in SAID {
            assert_eq!(lack(*status, stderr), *wanted, "{stderr}");
        }
        let judge = |user: &str, stdout: &str| {
            let stderr = "sudo: a password is required\n".into();
            check("n1", user, &Output { status: 1, stdout: stdout.into(), stderr })
        };
        assert!(judge("root", "").is_ok() && judge("ops", "a script spoke\n").is_ok());
        insta::assert_snapshot!(judge("ops", "").unwrap_err(), @r"
        n1: ops cannot become root: sudo requires a password
        as root on n1: add `ops ALL=(root) NOPASSWD: ALL` to /etc/sudoers.d/zz-hacluster (check with `visudo -c`); or log in as root (`user` in cluster.toml)
        ");
    }
}
