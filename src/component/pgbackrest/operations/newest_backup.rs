//! Copies the newest backup and its WAL to this machine. The repository is only read, and the files stay
//! encrypted.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Component, Path};
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::base::node_package;
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::quote;
use crate::component::pgbackrest::info::{self, StanzaInfo};
use crate::connection::connect;
use crate::report::Reporter;
use crate::report::error::{Failure, Reason};
use crate::transport::Connection;
use crate::workspace::Workspace;

const PARALLEL_FILES: usize = 4;
const FILE_TIMEOUT: Duration = Duration::from_hours(1);
/// The length of the timeline at the start of a WAL file name.
const TIMELINE_DIGITS: usize = 8;

/// Copies the backup into `directory`, in the layout of a repository, and returns its label.
pub(crate) async fn download(
    workspace: &Workspace,
    hosts: &[&str],
    directory: &Path,
) -> Result<String, Failure> {
    let reached = connect::connect_hosts(workspace, hosts, &Reporter::Silent).await?;
    let keeper = workspace.inventory.setting("backup.host").and_then(|host| reached.ok.get(host.as_str()?));
    let link = keeper.or(reached.ok.values().next()).ok_or_else(|| {
        Failure::new(Reason::Unreachable, "no node with access to the backup repository is reachable")
            .hint(format!("check the nodes with `{HACLUSTER} status`"))
    })?;
    let repository = Repository { link, stanza: workspace.name() };
    let (label, files) = repository.newest_files().await?;
    let copies = stream::iter(&files).map(|path| repository.copy(path, directory));
    copies.buffer_unordered(PARALLEL_FILES).try_collect::<()>().await?;
    Ok(label)
}

struct Repository<'a> {
    link: &'a Connection,
    stanza: &'a str,
}

impl Repository<'_> {
    /// Returns the label of the newest usable backup, and the files that a recovery from it requires.
    async fn newest_files(&self) -> Result<(String, Vec<String>), Failure> {
        let stanza = self.stanza;
        let unusable = |cause: String| {
            copy_error(cause).hint(format!("check the repository with `{HACLUSTER} backup list`"))
        };
        let show = node_package::command(info::PROGRAM, ["show", stanza]);
        let output = self.link.run_checked(&show, FILE_TIMEOUT).await.map_err(copy_error)?;
        let info: StanzaInfo = serde_json::from_str(&output).map_err(copy_error)?;
        let info = info.readable().map_err(unusable)?;
        let mut usable = info.backups.iter().rev().filter(|backup| backup.is_usable);
        let newest = usable.find_map(|backup| Some((backup, backup.first_wal.as_ref()?)));
        let (newest, first_wal) = newest.ok_or_else(|| unusable("there is no usable backup".to_owned()))?;
        let mut files =
            vec![format!("backup/{stanza}/backup.info"), format!("archive/{stanza}/archive.info")];
        for label in newest.references.iter().chain([&newest.label]) {
            files.extend(self.list(&format!("backup/{stanza}/{label}")).await?);
        }
        for database in info.databases.iter().filter(|database| database.id == newest.database) {
            let wal = self.list(&format!("archive/{stanza}/{}-{}", database.version, database.id)).await?;
            files.extend(wal.into_iter().filter(|path| is_required_wal(path, first_wal)));
        }
        Ok((newest.label.clone(), files))
    }

    async fn list(&self, directory: &str) -> Result<Vec<String>, Failure> {
        let entries: BTreeMap<String, Value> =
            self.query(&format!("repo-ls --recurse {}", quote(directory))).await?;
        let files = entries.iter().filter(|(_, entry)| entry["type"] == "file");
        Ok(files.map(|(name, _)| format!("{directory}/{name}")).collect())
    }

    async fn query<T: DeserializeOwned>(&self, command: &str) -> Result<T, Failure> {
        let mut json = Vec::new();
        self.read(&format!("--output=json {command}"), &mut json).await?;
        serde_json::from_slice(&json).map_err(copy_error)
    }

    async fn copy(&self, path: &str, directory: &Path) -> Result<(), Failure> {
        if !Path::new(path).components().all(|part| matches!(part, Component::Normal(_))) {
            return Err(copy_error(format!("the repository lists the invalid path {path:?}")));
        }
        let copy = directory.join(path);
        let file = fs::create_dir_all(copy.with_file_name("")).and_then(|()| File::create(&copy));
        self.read(&format!("repo-get --raw {}", quote(path)), &mut file.map_err(copy_error)?).await
    }

    /// Runs a read-only command of pgBackRest, and writes its output to `destination`.
    async fn read(&self, command: &str, destination: &mut (impl Write + Send)) -> Result<(), Failure> {
        let options =
            format!("--stanza={} --log-level-console=off --log-level-stderr=error", quote(self.stanza));
        // Unlike runuser, setpriv does not log a session for every file.
        let script = format!(
            "cd / && exec setpriv --reuid=postgres --regid=postgres --init-groups --reset-env pgbackrest {options} {command}"
        );
        let mut written: io::Result<()> = Ok(());
        let mut write = |bytes: &[u8]| {
            if written.is_ok() {
                written = destination.write_all(bytes);
            }
        };
        let output = self.link.stream(&script, FILE_TIMEOUT, &mut write).await.map_err(copy_error)?;
        written.map_err(copy_error)?;
        if output.success() { Ok(()) } else { Err(copy_error(output.redacted_error_text())) }
    }
}

fn copy_error(cause: impl std::fmt::Display) -> Failure {
    Failure::new(Reason::Host, format!("cannot copy the newest backup: {cause}"))
}

/// Returns whether an archived file is a timeline history, or complete WAL from `first_wal` onwards.
fn is_required_wal(path: &str, first_wal: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    match name.rsplit('.').next() {
        Some("history") => true,
        Some("tmp") => false,
        _ => name.get(TIMELINE_DIGITS..) >= first_wal.get(TIMELINE_DIGITS..),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_wal_since_the_backup_is_copied() {
        for (name, is_required) in [
            ("00000002.history", true),
            ("0000000200000001/000000020000000100000004-ab.zst", false),
            ("0000000200000001/000000020000000100000005-ab.zst", true),
            ("0000000300000002/000000030000000200000000-ab.zst", true),
            ("0000000300000002/000000030000000200000001-ab.zst.pgbackrest.tmp", false),
        ] {
            let path = format!("archive/shop/17-1/{name}");
            assert_eq!(super::is_required_wal(&path, "000000020000000100000005"), is_required, "{name}");
        }
    }
}
