//! The reasons why a user cannot become root through sudo, and the fix for each.

/// The reason why sudo cannot start a root shell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lack {
    Password,
    Permission,
    Terminal,
    Program,
    Exec,
    Rights,
    Account,
}

impl Lack {
    /// Returns the cause, worded to follow "cannot become root: ".
    pub(super) fn why(self) -> &'static str {
        match self {
            Self::Password => "sudo requires a password",
            Self::Permission => "sudo does not allow this user to run a shell as root",
            Self::Terminal => "sudo requires a terminal (requiretty)",
            Self::Program => "sudo is not installed",
            Self::Exec => "sudo prevents the shell from running other programs (noexec)",
            Self::Rights => {
                "sudo cannot gain privileges (missing setuid bit, nosuid mount or NoNewPrivileges)"
            }
            Self::Account => "the account is locked or has expired",
        }
    }

    /// Returns the action that root must take on the host to fix the problem.
    pub(super) fn fix(self, user: &str) -> String {
        // sudo reads its files in order and applies the last matching line, hence the `zz-` prefix.
        let line =
            |line: String| format!("add `{line}` to /etc/sudoers.d/zz-hacluster (check with `visudo -c`)");
        let all = || line(format!("{user} ALL=(root) NOPASSWD: ALL"));
        match self {
            Self::Password | Self::Permission => all(),
            Self::Terminal => line(format!("Defaults:{user} !requiretty")),
            Self::Program => format!("run `apt-get install sudo` and {}", all()),
            Self::Exec => line(format!("Defaults:{user} !noexec")) + " and remove any `NOEXEC:` tag",
            Self::Rights => {
                "run `apt-get install --reinstall sudo`, or check the mount options of /usr".to_owned()
            }
            Self::Account => {
                format!("check the expiry date with `chage -l {user}` and the lock with `passwd -S {user}`")
            }
        }
    }
}
