//! The user and the git commit that the history records for each run.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde::{Deserialize, Serialize};

use crate::base::login::user_name;
use crate::base::replace::{parent_dir, resolve_symlinks};
use crate::inventory::base_file_of;
use crate::plan::ledger::AppliedCommit;

/// The user who started a run, and the version of the cluster's files that the run used. Records of
/// earlier releases have none of these fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Provenance {
    /// The login name on this machine. Under sudo, it is the name of the invoking user.
    pub user: Option<String>,
    /// The commit that was checked out, or `None` if the inventory is not in a git repository.
    pub commit: Option<String>,
    /// The first line of that commit's message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// Whether the inventory, its base file, or the secrets, playbooks or templates next to it, differed from `commit`.
    pub has_uncommitted_changes: bool,
}

impl Provenance {
    /// Describes a run that this process starts with the given inventory file.
    pub fn detect(inventory: &Path) -> Self {
        let inventory = resolve_symlinks(inventory);
        let mut paths = ["secrets.age", "playbooks", "templates"].map(PathBuf::from).to_vec();
        let own = [inventory.clone(), inventory.with_extension("secrets.age")];
        paths.extend(own.iter().filter_map(|file| file.file_name()).map(PathBuf::from));
        paths.extend(base_file_of(&inventory).as_deref().map(resolve_symlinks));
        Self::of_paths(&parent_dir(&inventory), &paths)
    }

    /// Describes the checkout that has `directory`. Only changes of `paths`, relative to it, count as uncommitted.
    pub fn of_paths(directory: &Path, paths: &[PathBuf]) -> Self {
        let head = output_of(git_in(directory).args(["log", "-1", "--no-show-signature", "--format=%H%n%s"]));
        let mut lines = head.iter().flat_map(|text| text.lines()).map(str::to_owned);
        let (commit, subject) = (lines.next(), lines.next());
        let mut status = git_in(directory);
        status.args(["status", "--porcelain", "--untracked-files=normal", "--"]).args(paths);
        let has_uncommitted_changes = commit.is_some() && output_of(&mut status).is_some();
        Self { user: Self::operator(), commit, subject, has_uncommitted_changes }
    }

    /// Returns the login name on this machine, or under sudo that of the invoking user.
    pub fn operator() -> Option<String> {
        std::env::var("SUDO_USER").ok().filter(|name| !name.is_empty()).or_else(user_name)
    }

    /// Returns the user and the abbreviated commit. Uncommitted changes are marked as in `git describe --dirty`.
    pub fn cells(&self) -> [String; 2] {
        let suffix = if self.has_uncommitted_changes { "-dirty" } else { "" };
        let commit = self.commit.as_ref().map(|commit| format!("{commit:.7}{suffix}"));
        [self.user.clone(), commit].map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
    }

    /// Returns the record for the ledgers, or `None` if the inventory is not in a git repository.
    pub(super) fn applied_commit(&self) -> Option<AppliedCommit> {
        Some(AppliedCommit { commit: self.commit.clone()?, user: self.user.clone() })
    }

    /// Returns whether the checkout of `inventory` certainly lacks `commit`. Without a repository, or in a
    /// shallow clone, that is unknown.
    pub fn is_missing_from_checkout(inventory: &Path, commit: &str) -> bool {
        let git = || git_in(&parent_dir(&resolve_symlinks(inventory)));
        // The commit comes from a host, so it must not reach git as an option or an expression.
        let is_hash = commit.len() >= 40 && commit.bytes().all(|byte| byte.is_ascii_hexdigit());
        let is_complete =
            || output_of(git().args(["rev-parse", "--is-shallow-repository"])).as_deref() == Some("false");
        let is_ancestor = || {
            let output =
                git().args(["merge-base", "--is-ancestor", commit, "HEAD"]).stdin(Stdio::null()).output();
            output.is_ok_and(|output| output.status.success())
        };
        is_hash && is_complete() && !is_ancestor()
    }
}

fn git_in(directory: &Path) -> Command {
    let mut git = Command::new("git");
    git.args(["--no-optional-locks", "--literal-pathspecs", "-C"]).arg(directory);
    git
}

/// Returns the trimmed output of `command`, or `None` if the command fails or prints nothing.
fn output_of(command: &mut Command) -> Option<String> {
    let output = command.stdin(Stdio::null()).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned()).filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn only_the_files_of_the_cluster_count_as_uncommitted_changes() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("cluster.toml");
        let git =
            |arguments: &str| output_of(Command::new("git").current_dir(&dir).args(arguments.split(' ')));
        let detect = || {
            let Provenance { user, commit, subject, has_uncommitted_changes } = Provenance::detect(&file);
            assert_eq!(subject.as_deref(), commit.as_ref().map(|_| "first"));
            assert!(user.is_some());
            (commit, has_uncommitted_changes)
        };
        fs::write(&file, "a = 1").unwrap();
        git("init");
        assert_eq!(detect(), (None, false));
        git("add .");
        git("-c user.name=eve -c user.email=eve@example.org -c commit.gpgsign=false commit -m first");
        let head = git("rev-parse HEAD").unwrap();
        fs::write(dir.path().join("notes.txt"), "").unwrap();
        assert_eq!(detect(), (Some(head.clone()), false));
        fs::write(&file, "a = 2").unwrap();
        assert_eq!(detect(), (Some(head), true));
    }
}
