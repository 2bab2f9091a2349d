//! Writes the hash cache, which lets a later `plan` skip reading unchanged files.

use crate::expand::Resource;
use crate::resource::Kind;
use crate::shell::quote;

const PROGRAM: &str = include_str!("remember.pl");

/// The number of paths that fit on one command line. Further files are not cached.
const MAX_PATHS: usize = 5000;

/// Returns the script that writes the hash cache of `host`. It must run after the prelude, and it never
/// fails, because the cache is only an optimization.
pub(super) fn hash_cache_script(host: &str, resources: &[Resource]) -> String {
    let own = resources.iter().filter(|resource| resource.host() == Some(host));
    let files = own.filter_map(|resource| match &resource.kind {
        Kind::File(file) if !file.path.contains('\n') => Some(quote(&file.path)),
        _ => None,
    });
    let paths: Vec<_> = files.take(MAX_PATHS).collect();
    format!("printf '%s\\n' {} | perl -e {} \"$HAC_RUNTIME/sums\" || :\n", paths.join(" "), quote(PROGRAM))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::Write as _;
    use std::process::{Command, Stdio};
    use std::thread::sleep;
    use std::time::Duration;

    use super::PROGRAM;

    /// Runs `prepare` in a new directory, and returns those of `names` that get cached.
    fn cached_names(prepare: &str, names: &[&str]) -> Vec<String> {
        let dir = tempfile::tempdir().unwrap();
        assert!(Command::new("sh").args(["-ec", prepare]).current_dir(&dir).status().unwrap().success());
        sleep(Duration::from_millis(30));
        let mut perl = Command::new("perl");
        perl.args(["-e", PROGRAM, "sums"]).current_dir(&dir).stdin(Stdio::piped());
        let path = format!("{}:{}", dir.path().display(), std::env::var("PATH").unwrap());
        let mut perl = perl.env("PATH", path).spawn().unwrap();
        perl.stdin.take().unwrap().write_all(names.join("\n").as_bytes()).unwrap();
        assert!(perl.wait().unwrap().success());
        let list = fs::read_to_string(dir.path().join("sums")).unwrap_or_default();
        list.lines().map(|line| line.splitn(3, ' ').last().unwrap().to_owned()).collect()
    }

    #[test]
    fn only_small_regular_files_are_cached() {
        let prepare = "echo 1 >'a b'; : >empty; ln -s empty link; mkfifo pipe; truncate -s 1M large";
        let names = ["a b", "empty", "link", "pipe", "large", "missing", "."];
        assert_eq!(cached_names(prepare, &names), ["a b", "empty"]);
    }

    #[test]
    fn entries_of_deleted_files_are_dropped() {
        assert!(cached_names("echo stamp hash gone >sums", &["gone"]).is_empty());
    }

    /// A fake `stat` supplies the timestamps.
    #[test]
    fn a_file_is_not_cached_if_its_timestamp_could_hide_a_change() {
        let times =
            "5.000000002 sums.new,5.000000001 older,5.000000002 same,6.000000001 later,4.000000000 coarse";
        let stat = format!("printf '#!/bin/sh\\necho {times} | tr , \"\\\\n\"' >stat; chmod +x stat");
        let names = ["older", "same", "later", "coarse"];
        assert_eq!(cached_names(&format!("{stat}; touch {}", names.join(" ")), &names), ["older"]);
    }
}
