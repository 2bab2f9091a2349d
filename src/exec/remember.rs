//! Owns the list of hashes that spares a later `plan` the reading of files.
//! Must not know when it is written.

use crate::expand::Resource;
use crate::resource::Kind;
use crate::shell::quote;

const PROGRAM: &str = include_str!("remember.pl");

/// As many paths as fit into one command line. Further files are always hashed.
const MOST: usize = 5000;

/// Shell lines that write the list of `host`, after the prelude. They never fail: the list only saves time.
pub(super) fn remember(host: &str, resources: &[Resource]) -> String {
    let own = resources.iter().filter(|resource| resource.host() == Some(host));
    let files = own.filter_map(|resource| match &resource.kind {
        Kind::File(file) if !file.path.contains('\n') => Some(quote(&file.path)),
        _ => None,
    });
    let paths: Vec<_> = files.take(MOST).collect();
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

    /// The names that are noted of these, in a folder that `prepare` filled.
    fn noted(prepare: &str, names: &[&str]) -> Vec<String> {
        let folder = tempfile::tempdir().unwrap();
        assert!(Command::new("sh").args(["-ec", prepare]).current_dir(&folder).status().unwrap().success());
        sleep(Duration::from_millis(30));
        let mut perl = Command::new("perl");
        perl.args(["-e", PROGRAM, "sums"]).current_dir(&folder).stdin(Stdio::piped());
        let path = format!("{}:{}", folder.path().display(), std::env::var("PATH").unwrap());
        let mut perl = perl.env("PATH", path).spawn().unwrap();
        perl.stdin.take().unwrap().write_all(names.join("\n").as_bytes()).unwrap();
        assert!(perl.wait().unwrap().success());
        let list = fs::read_to_string(folder.path().join("sums")).unwrap_or_default();
        list.lines().map(|line| line.splitn(3, ' ').last().unwrap().to_owned()).collect()
    }

    #[test]
    fn only_small_regular_files_are_noted() {
        let prepare = "echo 1 >'a b'; : >empty; ln -s empty link; mkfifo pipe; truncate -s 1M large";
        let names = ["a b", "empty", "link", "pipe", "large", "missing", "."];
        assert_eq!(noted(prepare, &names), ["a b", "empty"]);
    }

    #[test]
    fn notes_go_with_their_files() {
        assert!(noted("echo stamp hash gone >sums", &["gone"]).is_empty());
    }

    /// A stand-in for `stat` gives the times.
    #[test]
    fn a_file_is_not_noted_where_its_next_change_might_not_show() {
        let times =
            "5.000000002 sums.new,5.000000001 older,5.000000002 same,6.000000001 later,4.000000000 coarse";
        let stat = format!("printf '#!/bin/sh\\necho {times} | tr , \"\\\\n\"' >stat; chmod +x stat");
        let names = ["older", "same", "later", "coarse"];
        assert_eq!(noted(&format!("{stat}; touch {}", names.join(" ")), &names), ["older"]);
    }
}
