//! Recognizes failures of sudo from the exit status and standard error.

use super::error::{NoRoot, TransportError};
use super::missing_privilege::MissingPrivilege;
use super::output::Output;

/// The error messages of sudo 1.9 and sudo-rs, each with its cause. The first match wins.
const SUDO_MESSAGES: [(&str, MissingPrivilege); 15] = [
    ("Sorry, try again", MissingPrivilege::WrongPassword),
    ("Authentication failed, try again", MissingPrivilege::WrongPassword),
    ("you must have a tty to run sudo", MissingPrivilege::TerminalRequired),
    ("a password is required", MissingPrivilege::PasswordRequired),
    ("interactive authentication is required", MissingPrivilege::PasswordRequired),
    ("a terminal is required", MissingPrivilege::PasswordRequired),
    ("is not in the sudoers", MissingPrivilege::NotPermitted),
    ("may not run sudo", MissingPrivilege::NotPermitted),
    ("is not allowed to", MissingPrivilege::NotPermitted),
    ("I'm afraid I can't do that", MissingPrivilege::NotPermitted),
    ("\"no new privileges\" flag is set", MissingPrivilege::SudoUnprivileged),
    ("must be owned by uid 0 and have the setuid bit set", MissingPrivilege::SudoUnprivileged),
    ("effective uid is not 0", MissingPrivilege::SudoUnprivileged),
    ("must be setuid root", MissingPrivilege::SudoUnprivileged),
    ("account validation failure", MissingPrivilege::AccountLocked),
];

/// The messages printed under sudo's `noexec`, which lets `env` start but not run another program.
const NOEXEC_MESSAGES: [&str; 2] = ["env: 'sh': Permission denied", "env: 'perl': Permission denied"];

/// Returns an error if sudo itself failed, in which case nothing was run.
pub(super) fn check_for_failure(node: &str, user: &str, output: &Output) -> Result<(), TransportError> {
    if user == "root" || !output.stdout.is_empty() {
        return Ok(());
    }
    let stderr = output.stderr_text();
    let Some(lack) = diagnose(output.status, &stderr) else { return Ok(()) };
    Err(no_root_error(node, user, lack))
}

pub(super) fn no_root_error(node: &str, user: &str, lack: MissingPrivilege) -> TransportError {
    TransportError::NoRoot(Box::new(NoRoot { node: node.to_owned(), user: user.to_owned(), lack }))
}

fn diagnose(status: i32, stderr: &str) -> Option<MissingPrivilege> {
    // Both the exit status and the message must match, so that a script's own failure is not
    // mistaken for a sudo failure.
    match status {
        126 if NOEXEC_MESSAGES.iter().any(|message| stderr.contains(message)) => {
            Some(MissingPrivilege::NoExec)
        }
        // `env` cannot find sudo. The error message is localized, so only the program names are
        // matched.
        127 if stderr.lines().any(|line| line.contains("env: ") && line.contains("sudo")) => {
            Some(MissingPrivilege::SudoNotInstalled)
        }
        1 => {
            let is_in_stderr =
                |(message, _): &&(&str, MissingPrivilege)| stderr.lines().any(|line| line.contains(message));
            SUDO_MESSAGES.iter().find(is_in_stderr).map(|(_, cause)| *cause)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each case is an exit status, the standard error, and the expected cause.
    const CASES: &[(i32, &str, Option<MissingPrivilege>)] = &[
        (1, "sudo: a password is required\n", Some(MissingPrivilege::PasswordRequired)),
        (
            1,
            "sudo: unable to resolve host n1\nsudo: a password is required\n",
            Some(MissingPrivilege::PasswordRequired),
        ),
        (1, "sudo: interactive authentication is required\n", Some(MissingPrivilege::PasswordRequired)),
        (
            1,
            "ops is not in the sudoers file.\nThis incident has been reported to the administrator.\n",
            Some(MissingPrivilege::NotPermitted),
        ),
        (1, "Sorry, user ops may not run sudo on n1.\n", Some(MissingPrivilege::NotPermitted)),
        (
            1,
            "Sorry, user ops is not allowed to execute '/usr/bin/sh -c x' as root on n1.\n",
            Some(MissingPrivilege::NotPermitted),
        ),
        (1, "sudo: I'm sorry ops. I'm afraid I can't do that\n", Some(MissingPrivilege::NotPermitted)),
        (1, "sudo: sorry, you must have a tty to run sudo\n", Some(MissingPrivilege::TerminalRequired)),
        (127, "env: 'sudo': No such file or directory\n", Some(MissingPrivilege::SudoNotInstalled)),
        (
            127,
            "env: »sudo«: Datei oder Verzeichnis nicht gefunden\n",
            Some(MissingPrivilege::SudoNotInstalled),
        ),
        (127, "sh: 7: etcdctl: not found\n", None),
        (
            1,
            "sudo: /usr/bin/sudo must be owned by uid 0 and have the setuid bit set\n",
            Some(MissingPrivilege::SudoUnprivileged),
        ),
        (
            1,
            "sudo: The \"no new privileges\" flag is set, which prevents sudo from running as root.\n",
            Some(MissingPrivilege::SudoUnprivileged),
        ),
        (
            1,
            "sudo: account validation failure, is your account locked?\n",
            Some(MissingPrivilege::AccountLocked),
        ),
        (126, "/usr/bin/env: 'sh': Permission denied\n", Some(MissingPrivilege::NoExec)),
        (126, "/usr/bin/env: 'perl': Permission denied\n", Some(MissingPrivilege::NoExec)),
        (127, "sudo: unable to resolve host n1\n/usr/bin/env: 'perl': No such file or directory\n", None),
        (126, "sh: 3: /usr/local/bin/own: Permission denied\n", None),
        (125, "hacluster: the script was truncated, nothing was run\n", None),
        (1, "sudo: unable to resolve host n1\ngrep: no such file\n", None),
        (2, "sudo: a password is required\n", None),
    ];

    #[test]
    fn sudo_errors_identify_the_missing_privilege() {
        for (status, stderr, expected) in CASES {
            assert_eq!(diagnose(*status, stderr), *expected, "{stderr}");
        }
        let check_as = |user: &str, stdout: &str| {
            let stderr = "sudo: a password is required\n".into();
            check_for_failure("n1", user, &Output { status: 1, stdout: stdout.into(), stderr })
        };
        assert!(check_as("root", "").is_ok() && check_as("ops", "a script spoke\n").is_ok());
        insta::assert_snapshot!(check_as("ops", "").unwrap_err(), @r#"
        n1: ops cannot become root: sudo requires a password
        as root on n1: add `ops ALL=(root) NOPASSWD: ALL` to /etc/sudoers.d/zz-hacluster (check with `visudo -c`); or set sudo = "password" in [ssh]; or log in as root (`user` in cluster.toml)
        "#);
    }
}
