//! The reasons why a user cannot become root through sudo, and the fix for each.

/// The reason why sudo cannot start a root shell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MissingPrivilege {
    PasswordRequired,
    WrongPassword,
    NotPermitted,
    TerminalRequired,
    SudoNotInstalled,
    NoExec,
    SudoUnprivileged,
    AccountLocked,
}

impl MissingPrivilege {
    /// Returns the cause, worded to follow "cannot become root: ".
    pub(super) fn why(self) -> &'static str {
        match self {
            Self::PasswordRequired => "sudo requires a password",
            Self::WrongPassword => "sudo rejected the password",
            Self::NotPermitted => "sudo does not allow this user to run a shell as root",
            Self::TerminalRequired => "sudo requires a terminal (requiretty)",
            Self::SudoNotInstalled => "sudo is not installed",
            Self::NoExec => "sudo prevents the shell from running other programs (noexec)",
            Self::SudoUnprivileged => {
                "sudo cannot gain privileges (missing setuid bit, nosuid mount or NoNewPrivileges)"
            }
            Self::AccountLocked => "the account is locked or has expired",
        }
    }

    /// Returns the action that root must take on the host to fix the problem.
    pub(super) fn fix(self, user: &str) -> String {
        // sudo reads its files in order and applies the last matching line, hence the `zz-` prefix.
        let line =
            |line: String| format!("add `{line}` to /etc/sudoers.d/zz-hacluster (check with `visudo -c`)");
        let allow_all = || line(format!("{user} ALL=(root) NOPASSWD: ALL"));
        match self {
            Self::PasswordRequired => allow_all() + "; or set sudo = \"password\" in [ssh]",
            Self::WrongPassword => {
                format!("check the account with `passwd -S {user}`; or use another password")
            }
            Self::NotPermitted => allow_all(),
            Self::TerminalRequired => line(format!("Defaults:{user} !requiretty")),
            Self::SudoNotInstalled => format!("run `apt-get install sudo` and {}", allow_all()),
            Self::NoExec => line(format!("Defaults:{user} !noexec")) + " and remove any `NOEXEC:` tag",
            Self::SudoUnprivileged => {
                "run `apt-get install --reinstall sudo`, or check the mount options of /usr".to_owned()
            }
            Self::AccountLocked => {
                format!("check the expiry date with `chage -l {user}` and the lock with `passwd -S {user}`")
            }
        }
    }
}
