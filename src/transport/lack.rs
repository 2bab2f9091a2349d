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
            Self::Password => "sudo asks for a password",
            Self::Permission => "sudo does not let it run a shell as root",
            Self::Terminal => "sudo wants a terminal (requiretty)",
            Self::Program => "sudo is not installed",
            Self::Exec => "sudo keeps a shell from starting anything (noexec)",
            Self::Rights => {
                "sudo has no rights itself: it is not setuid, on a nosuid mount, or under NoNewPrivileges"
            }
            Self::Account => "its account is locked or has expired",
        }
    }

    /// Returns the action that root must take on the host to fix the problem.
    pub(super) fn fix(self, user: &str) -> String {
        // sudo reads its files in order and applies the last matching line, hence the `zz-` prefix.
        let line =
            |line: String| format!("put `{line}` into /etc/sudoers.d/zz-hacluster (`visudo -c` checks it)");
        let all = || line(format!("{user} ALL=(root) NOPASSWD: ALL"));
        match self {
            Self::Password | Self::Permission => all(),
            Self::Terminal => line(format!("Defaults:{user} !requiretty")),
            Self::Program => format!("apt-get install sudo, and {}", all()),
            Self::Exec => line(format!("Defaults:{user} !noexec")) + " and take the tag NOEXEC: away",
            Self::Rights => {
                "apt-get install --reinstall sudo, or look at the mount options of /usr".to_owned()
            }
            Self::Account => {
                format!("chage -l {user} tells when it expired; passwd -S {user}, whether it is locked")
            }
        }
    }
}
