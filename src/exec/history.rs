//! Summarizes earlier runs from their journals.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::journal::{JournalRecord, VERSION, parse_records, runs_dir};
use super::operation;
use super::provenance::Provenance;
use crate::base::format_version::NewerFormat;

/// The summary of an earlier run by this user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct PastRun {
    /// The run id, which starts with the time: `20261220T222112Z-fdf4`.
    pub run: String,
    /// The duration of the run, or `None` if it did not finish.
    pub seconds: Option<u64>,
    pub changed: usize,
    /// The ids of the steps that failed.
    pub failed: Vec<String>,
    /// The command that started the run, such as `apply` or `rollback`.
    pub command: String,
    #[serde(flatten)]
    pub provenance: Provenance,
    /// The text of the applied inventory, or an empty string if it was not recorded.
    #[serde(skip)]
    pub text: String,
}

/// Returns the recorded runs, oldest first. Journals without any record are skipped.
pub fn history(state: &Path, cluster: &str) -> Vec<PastRun> {
    let files = fs::read_dir(runs_dir(state, cluster)).into_iter().flatten().flatten();
    let mut past: Vec<PastRun> =
        files.filter_map(|file| summarize_journal(&fs::read(file.path()).ok()?)).collect();
    past.sort_by(|one, other| one.run.cmp(&other.run));
    past
}

/// Returns the text of the inventory that the newest run applied.
pub fn last_applied_inventory(state: &Path, cluster: &str) -> Option<String> {
    let files = fs::read_dir(runs_dir(state, cluster)).ok()?.flatten().map(|file| file.path());
    // Read only the first record, because the rest of the journal may be megabytes long.
    Some(summarize_journal(&first_line(&files.max()?)?)?.text).filter(|text| !text.is_empty())
}

/// Fails if a newer hacluster release wrote any journal or operation record of the cluster.
pub fn check_journal_formats(state: &Path, cluster: &str) -> Result<(), NewerFormat> {
    #[derive(Deserialize)]
    struct Header {
        version: u32,
    }
    let directories = [runs_dir(state, cluster), operation::directory(state, cluster)];
    for file in directories.iter().flat_map(fs::read_dir).flatten().flatten() {
        let path = file.path();
        if let Some(Ok(Header { version })) = first_line(&path).map(|line| serde_json::from_slice(&line)) {
            NewerFormat::check(format_args!("journal {}", path.display()), version, VERSION)?;
        }
    }
    Ok(())
}

fn first_line(path: &Path) -> Option<Vec<u8>> {
    BufReader::new(fs::File::open(path).ok()?).split(b'\n').next()?.ok()
}

fn summarize_journal(bytes: &[u8]) -> Option<PastRun> {
    let (mut past, mut began) = (None, 0);
    for record in parse_records(bytes) {
        match (record, &mut past) {
            (JournalRecord::RunStarted { run, time, text, command, provenance, .. }, _) => {
                let command = command.unwrap_or_else(|| "apply".to_owned());
                (past, began) =
                    (Some(PastRun { run, command, provenance, text, ..PastRun::default() }), time);
            }
            (JournalRecord::StepEnded { id, outcome, .. }, Some(past)) => match outcome.as_str() {
                "changed" => past.changed += 1,
                "failed" => past.failed.push(id),
                _ => {}
            },
            (JournalRecord::RunEnded { time }, Some(past)) => past.seconds = Some(time.saturating_sub(began)),
            _ => {}
        }
    }
    past
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_journal_is_summarized() {
        let lines = r#"{"record":"run_started","run":"r","cluster":"c","time":10,"text":"a = 1"}
{"record":"step_ended","id":"n1/a","outcome":"changed","time":11}
{"record":"step_ended","id":"n1/b","outcome":"failed","time":12}
{"record":"step_ended","id":"n1/c","outcome":"unchanged","time":12}
"#;
        let past = PastRun {
            run: "r".into(),
            seconds: None,
            changed: 1,
            failed: vec!["n1/b".into()],
            command: "apply".into(),
            provenance: Provenance::default(),
            text: "a = 1".into(),
        };
        assert_eq!(summarize_journal(lines.as_bytes()), Some(past.clone()));
        let ended = format!("{lines}{{\"record\":\"run_ended\",\"time\":15}}\n");
        assert_eq!(summarize_journal(ended.as_bytes()), Some(PastRun { seconds: Some(5), ..past }));
        assert_eq!(summarize_journal(b""), None);
    }

    #[test]
    fn runs_are_sorted_and_the_newest_provides_the_inventory() {
        let state = tempfile::tempdir().unwrap();
        let dir = runs_dir(state.path(), "c");
        fs::create_dir_all(&dir).unwrap();
        let write = |run: &str, text: &str| {
            let line = format!(
                "{{\"record\":\"run_started\",\"run\":\"{run}\",\"cluster\":\"c\",\"time\":1,\"text\":\"{text}\"}}\n"
            );
            fs::write(dir.join(format!("{run}.jsonl")), line).unwrap();
        };
        assert_eq!(last_applied_inventory(state.path(), "c"), None);
        write("2", "b = 2");
        write("1", "a = 1");
        let names: Vec<String> = history(state.path(), "c").into_iter().map(|past| past.run).collect();
        assert_eq!(names, ["1", "2"]);
        assert_eq!(last_applied_inventory(state.path(), "c").as_deref(), Some("b = 2"));
        write("3", "");
        assert_eq!(last_applied_inventory(state.path(), "c"), None, "it was not kept");
    }
}
