//! Merges a cluster into the user's kubeconfig.
//!
//! kubectl does the merge, because the file may be in any format that kubectl accepts and may
//! describe other clusters.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use crate::base::replace::{parent_dir, replace_file};
use crate::report::error::{Failure, Reason};

/// Returns the first path in `KUBECONFIG`, or else `~/.kube/config`.
pub(crate) fn default_kubeconfig_path() -> PathBuf {
    let named = env::var_os("KUBECONFIG");
    let named = named.iter().flat_map(env::split_paths).find(|path| !path.as_os_str().is_empty());
    let home = || PathBuf::from(env::var_os("HOME").unwrap_or_default()).join(".kube/config");
    named.unwrap_or_else(home)
}

/// Returns the contents of `file` with `added` merged in. Entries with the same name are replaced,
/// and the current context is kept.
pub(crate) fn merge_kubeconfig(kubectl: &str, file: &Path, added: &str) -> Result<String, Failure> {
    let failed =
        |why: String| Failure::new(Reason::Usage, format!("cannot update {}: {why}", file.display()));
    let dir = parent_dir(file);
    fs::create_dir_all(&dir).map_err(|error| failed(error.to_string()))?;
    if !file.exists() {
        return Ok(added.to_owned());
    }
    let lines = added.lines().filter(|line| !line.starts_with("current-context:"));
    let temp_file = dir.join(format!(".hacluster.{}", std::process::id()));
    let written = replace_file(&temp_file, &lines.map(|line| format!("{line}\n")).collect::<String>());
    // If both files define a name, kubectl uses the definition from the first file.
    let files = env::join_paths([&*temp_file, file]).map_err(|error| failed(error.to_string()))?;
    let merged = written.and_then(|()| {
        Command::new(kubectl).args(["config", "view", "--raw"]).env("KUBECONFIG", files).output()
    });
    // Delete the temporary kubeconfig even if kubectl failed, because the file contains a private key.
    let _ = fs::remove_file(&temp_file);
    let merged = merged.map_err(|error| {
        let hint = "install kubectl, or write a separate file with --out FILE";
        failed(format!("cannot run kubectl: {error}")).hint(hint)
    })?;
    if !merged.status.success() {
        return Err(failed(format!("kubectl failed: {}", String::from_utf8_lossy(&merged.stderr).trim())));
    }
    String::from_utf8(merged.stdout).map_err(|error| failed(error.to_string()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn merge_passes_both_files_and_removes_the_temporary_one() {
        let dir = tempfile::tempdir().unwrap();
        let at = |name: &str| dir.path().join(name);
        let text = "clusters: []\ncurrent-context: shop\n";
        assert_eq!(merge_kubeconfig("kubectl", &at("config"), text).unwrap(), text, "there was none");
        fs::write(at("config"), "current-context: home\n").unwrap();
        fs::write(at("kubectl"), "#!/bin/sh\necho \"$@\"; IFS=:; cat $KUBECONFIG\n").unwrap();
        fs::set_permissions(at("kubectl"), fs::Permissions::from_mode(0o755)).unwrap();
        let output = merge_kubeconfig(&at("kubectl").to_string_lossy(), &at("config"), text).unwrap();
        assert_eq!(output, "config view --raw\nclusters: []\ncurrent-context: home\n");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 2, "only its own files");
        assert!(merge_kubeconfig("/nowhere/kubectl", &at("config"), text).is_err());
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 2, "also where it did not run");
    }
}
