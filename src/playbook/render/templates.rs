//! Loading of the built-in templates and the user's template directory.
//!
//! The user's directory may be an unrelated one by mistake, so its size is limited and symlinks that leave
//! it are not followed.

use std::collections::BTreeMap;
use std::io::{Error, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use crate::base::builtin;
use crate::base::plain_file::{self, MAX_FILE_BYTES};
use crate::base::problem::Problem;
use crate::base::span::Source;
use crate::inventory::decode;

/// Limits on the number of entries in the user's directory and on their total size.
const MAX_ENTRIES: usize = 1000;
const MAX_BYTES: usize = 16 << 20;

pub(super) struct Templates {
    /// The templates, by the name that steps refer to.
    pub(super) sources: BTreeMap<String, Arc<Source>>,
    /// One problem for each file that could not be read.
    pub(super) read_errors: Vec<Problem>,
}

impl Templates {
    pub(super) fn load(overrides: Option<&Path>) -> Self {
        let mut templates = Self { sources: builtin::templates(), read_errors: Vec::new() };
        if let Some(dir) = overrides
            && let Err(error) = templates.load_dir(dir)
        {
            templates.read_errors = vec![Problem::unread(dir.display().to_string(), &error)];
        }
        templates
    }

    /// Loads all files under `root`, except through symlinks that point outside it.
    fn load_dir(&mut self, root: &Path) -> Result<(), Error> {
        let too_large = |limit: String| {
            Error::new(ErrorKind::InvalidInput, format!("the directory {limit}; is the path correct?"))
        };
        let real_root = root.canonicalize()?;
        let (mut pending, mut entries, mut bytes) = (vec![root.to_owned()], 0, 0);
        while let Some(dir) = pending.pop() {
            for entry in dir.read_dir().into_iter().flatten().flatten() {
                let (path, plain) = (entry.path(), entry.file_type().is_ok_and(|kind| kind.is_file()));
                entries += 1;
                if entries > MAX_ENTRIES {
                    return Err(too_large(format!("has more than {MAX_ENTRIES} files")));
                }
                let shown = path.display().to_string();
                let Ok(name) = path.strip_prefix(root) else { continue };
                let read = match (!plain).then(|| path.canonicalize().ok()).flatten() {
                    // Skip a symlink to an ancestor, which would loop.
                    Some(to) if dir.canonicalize().is_ok_and(|dir| dir.starts_with(&to)) => continue,
                    Some(to) if !to.starts_with(&real_root) => {
                        Err(Error::new(ErrorKind::InvalidInput, "symlink points outside the directory"))
                    }
                    _ if path.is_dir() => {
                        pending.push(path);
                        continue;
                    }
                    _ => plain_file::read_text(&path, MAX_FILE_BYTES),
                };
                match read {
                    Ok(text) => {
                        bytes += text.len();
                        self.sources.insert(name.display().to_string(), Source::normalized(shown, &text));
                    }
                    // Skip hidden files, which editors use as lock and swap files.
                    Err(_) if is_hidden(&path) => {}
                    Err(error) => self.read_errors.push(read_error(&path, &error)),
                }
                if bytes > MAX_BYTES {
                    return Err(too_large(format!("has more than {} MiB", MAX_BYTES >> 20)));
                }
            }
        }
        Ok(())
    }
}

/// Returns the problem of a template that cannot be read, with the line if it is not UTF-8.
fn read_error(path: &Path, error: &Error) -> Problem {
    let problem = Problem::unread(path.display().to_string(), error);
    let bytes =
        (error.kind() == ErrorKind::InvalidData).then(|| plain_file::read_limited(path, MAX_FILE_BYTES));
    match bytes.and_then(Result::ok).and_then(|bytes| decode(&problem.source.name, &bytes).err()) {
        Some(encoding) => Problem { code: problem.code, message: problem.message, ..encoding },
        None => problem,
    }
}

fn is_hidden(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    fn read_errors(dir: &Path) -> String {
        let read_errors = Templates::load(Some(dir)).read_errors;
        read_errors.into_iter().map(|problem| problem.message).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn rejects_escaping_symlinks_and_oversized_directories() {
        let dir = tempfile::tempdir().unwrap();
        let (own, other) = (dir.path().join("own"), dir.path().join("other"));
        fs::create_dir(&own).unwrap();
        fs::create_dir(&other).unwrap();
        fs::write(own.join("a.j2"), "a").unwrap();
        symlink("a.j2", own.join("same.j2")).unwrap();
        assert_eq!(read_errors(&own), "");
        symlink("/etc/passwd", own.join("b.j2")).unwrap();
        assert!(
            read_errors(&own).ends_with("b.j2: symlink points outside the directory"),
            "{}",
            read_errors(&own)
        );
        for n in 0..=MAX_ENTRIES {
            fs::write(other.join(n.to_string()), "").unwrap();
        }
        symlink(&other, dir.path().join("templates")).unwrap();
        assert!(read_errors(&dir.path().join("templates")).contains("more than 1000 files"));
    }
}
