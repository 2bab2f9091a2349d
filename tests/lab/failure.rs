//! Reduces the error of a drill to the one line that the record and the generated pages show.

use crate::command::{Result, ensure};
use crate::lab::repository_root;

const MAX_LENGTH: usize = 300;

/// Returns the assertion that failed, without the directories of this machine.
pub fn summarize(error: &str) -> String {
    let first = error.lines().next().unwrap_or_default();
    // `scenario_helpers.sh` prints this line.
    let is_assertion = |line: &&str| line.starts_with("line ") && line.contains(" failed: ");
    let is_cause = |line: &&str| line.trim_start().to_lowercase().starts_with("error");
    let last_stderr_line = || error.split_once("\n--- stderr\n")?.1.lines().next_back();
    let text = match (
        error.lines().rfind(is_assertion),
        error.lines().skip(1).find(is_cause).or_else(last_stderr_line),
    ) {
        (Some(assertion), _) => assertion.to_owned(),
        (None, Some(cause)) => format!("{first}: {}", cause.trim()),
        (None, None) => first.to_owned(),
    };
    let words: Vec<&str> = text.split_whitespace().map(without_local_directory).collect();
    words.join(" ").replace('`', "").chars().take(MAX_LENGTH).collect()
}

fn without_local_directory(word: &str) -> &str {
    let directories =
        [&*repository_root().to_string_lossy(), "/hacluster-drill-", "/hacluster-lab"].map(str::to_owned);
    let is_local = directories.iter().any(|directory| word.contains(directory));
    if is_local { word.rsplit('/').next().unwrap_or(word) } else { word }
}

pub fn self_test() -> Result {
    let script = repository_root().join("tests/lab/lab").display().to_string();
    let cases = [
        ("2 rows are lost\nsteps:".to_owned(), "2 rows are lost"),
        ("`sh`: exit 1\n--- stderr\nwarning\ncat: no file".to_owned(), "sh: exit 1: cat: no file"),
        (format!("`{script} run apply`: exit 1\n--- stderr\nerror: no quorum"), "lab run apply: exit 1: error: no quorum"),
        (
            "`sh`: exit 1\nerror: expected\nline 7 of restore main failed: test -s /tmp/hacluster-drill-1/a.log".to_owned(),
            "line 7 of restore main failed: test -s a.log",
        ),
    ];
    for (error, expected) in cases {
        ensure!(summarize(&error) == expected, "{error:?} is summarized as {:?}", summarize(&error));
    }
    Ok(())
}
