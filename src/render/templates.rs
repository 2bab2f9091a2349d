//! Owns which templates there are: those of the program and those in the user's folder,
//! which may be any folder by mistake. Must not know their language.

use std::collections::BTreeMap;
use std::io::{Error, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use crate::builtin;
use crate::plain_file::{self, MAX_FILE_BYTES};
use crate::problem::Problem;
use crate::span::Source;

/// Most files and folders among the user's own, and bytes of all.
const ENTRIES: usize = 1000;
const BYTES: usize = 16 << 20;

pub(super) struct Templates {
    /// By the name that steps give.
    pub(super) sources: BTreeMap<String, Arc<Source>>,
    /// Files among them that could not be read.
    pub(super) unread: Vec<Problem>,
}

impl Templates {
    pub(super) fn all(overrides: Option<&Path>) -> Self {
        let mut all = Self { sources: builtin::templates(), unread: Vec::new() };
        if let Some(folder) = overrides
            && let Err(why) = all.own(folder)
        {
            all.unread = vec![Problem::unread(folder.display().to_string(), &why)];
        }
        all
    }

    /// Everything in `root`, but nothing outside that a link leads to.
    fn own(&mut self, root: &Path) -> Result<(), Error> {
        let too = |what: String| {
            Error::new(ErrorKind::InvalidInput, format!("{what}; is it a folder of templates?"))
        };
        let home = root.canonicalize()?;
        let (mut folders, mut entries, mut bytes) = (vec![root.to_owned()], 0, 0);
        while let Some(folder) = folders.pop() {
            for entry in folder.read_dir().into_iter().flatten().flatten() {
                let (path, plain) = (entry.path(), entry.file_type().is_ok_and(|kind| kind.is_file()));
                entries += 1;
                if entries > ENTRIES {
                    return Err(too(format!("it has more than {ENTRIES} files")));
                }
                let shown = path.display().to_string();
                let Ok(name) = path.strip_prefix(root) else { continue };
                let read = match (!plain).then(|| path.canonicalize().ok()).flatten() {
                    // Back to a folder above it.
                    Some(to) if folder.canonicalize().is_ok_and(|folder| folder.starts_with(&to)) => continue,
                    Some(to) if !to.starts_with(&home) => {
                        Err(Error::new(ErrorKind::InvalidInput, "it is a link out of its folder"))
                    }
                    _ if path.is_dir() => {
                        folders.push(path);
                        continue;
                    }
                    _ => plain_file::read_text(&path, MAX_FILE_BYTES),
                };
                match read {
                    Ok(text) => {
                        bytes += text.len();
                        self.sources.insert(name.display().to_string(), Source::normalized(shown, &text));
                    }
                    // Editors keep locks and half-written files there.
                    Err(_) if hidden(&path) => {}
                    Err(why) => self.unread.push(Problem::unread(shown, &why)),
                }
                if bytes > BYTES {
                    return Err(too(format!("it has more than {} MiB", BYTES >> 20)));
                }
            }
        }
        Ok(())
    }
}

fn hidden(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    fn unread(folder: &Path) -> String {
        let unread = Templates::all(Some(folder)).unread;
        unread.into_iter().map(|problem| problem.message).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn a_folder_that_leads_anywhere_is_not_read() {
        let dir = tempfile::tempdir().unwrap();
        let (own, other) = (dir.path().join("own"), dir.path().join("other"));
        fs::create_dir(&own).unwrap();
        fs::create_dir(&other).unwrap();
        fs::write(own.join("a.j2"), "a").unwrap();
        symlink("a.j2", own.join("same.j2")).unwrap();
        assert_eq!(unread(&own), "");
        symlink("/etc/passwd", own.join("b.j2")).unwrap();
        assert!(unread(&own).ends_with("b.j2: it is a link out of its folder"), "{}", unread(&own));
        for n in 0..=ENTRIES {
            fs::write(other.join(n.to_string()), "").unwrap();
        }
        symlink(&other, dir.path().join("templates")).unwrap();
        assert!(unread(&dir.path().join("templates")).contains("more than 1000 files"));
    }
}
