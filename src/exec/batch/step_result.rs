//! Parses the output of a batch into one result for each step.

use std::time::Instant;

/// The result of one step of a batch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct StepResult {
    /// The exit status, or `None` if the step never ran.
    pub status: Option<i32>,
    /// The last lines that the step printed.
    pub lines: Vec<String>,
    /// The root cause of a failure, if the step reported one.
    pub cause: Option<String>,
    /// The duration of the step, measured between the arrival of its begin and end marker lines.
    pub millis: u64,
}

/// The number of output lines shown for a failed step, enough for the end of a service log and the
/// rollback messages.
const SHOWN_LINES: usize = 20;
/// The number of characters shown per line. Some services log their entire state on one line.
const SHOWN_WIDTH: usize = 300;

/// The number of output lines shown if the step reported a root cause.
const SHOWN_LINES_AFTER_CAUSE: usize = 5;

/// Returns the error message for a failed step: the root cause, if one was reported, and the end of
/// the output.
pub(crate) fn failure_message(result: Option<&StepResult>, status: Option<i32>) -> String {
    let lines = result.map_or(&[][..], |result| &result.lines);
    // Lines are truncated only after redaction, because a partial secret would not be recognized.
    let truncate = |line: &String| line.chars().take(SHOWN_WIDTH).collect::<String>();
    let cause = result.and_then(|result| result.cause.as_ref());
    let shown = if cause.is_some() { SHOWN_LINES_AFTER_CAUSE } else { SHOWN_LINES };
    let last = lines[lines.len().saturating_sub(shown)..].iter();
    let lines = cause.into_iter().chain(last).map(truncate).collect::<Vec<_>>().join("\n");
    match status {
        _ if !lines.is_empty() => lines,
        Some(status) => format!("exited with status {status} and no output"),
        None => "the step did not run".to_owned(),
    }
}

/// A line-by-line parser for the output of a batch. The batch script prints marker lines, which
/// start with a random token (the nonce). All other lines are step output.
#[derive(Debug)]
pub(crate) struct BatchOutputParser {
    nonce: String,
    current_step: Option<(usize, Instant)>,
    pub results: Vec<StepResult>,
    pub is_finished: bool,
    /// The lines that were printed outside any step.
    pub stray_lines: Vec<String>,
    /// A description of the lock that the current step is waiting for, and of its holder.
    waiting_for: Option<String>,
}

/// The meaning of one line of batch output.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum BatchLine {
    Began(usize),
    Ended(usize),
    Output(String),
    /// The step is waiting for a lock. Holds the lock's name and a description of its holder.
    Waiting(String, String),
    /// The lock that the step was waiting for was released. Holds the lock's name and the time
    /// waited, in milliseconds.
    Released(String, u64),
    /// The step reported its progress.
    Progress(String),
    Nothing,
}

/// The exit status that `timeout` returns when the time limit is reached.
const TIMED_OUT: i32 = 124;

/// The number of output lines kept per step, which is enough to diagnose a failure.
const KEPT_LINES: usize = 40;
/// The number of characters kept per line.
const KEPT_WIDTH: usize = 2000;

impl BatchOutputParser {
    /// Fails the step that was running when the batch ended early, because it timed out or was
    /// killed.
    pub(crate) fn mark_interrupted(&mut self, seconds: u64) {
        if let Some((position, _)) = self.current_step.take() {
            let result = &mut self.results[position];
            result.status = Some(TIMED_OUT);
            result.lines.extend(self.waiting_for.take());
            result.lines.push(format!("the step timed out after {seconds} s, or the node went down"));
            for result in self.results.iter_mut().filter(|result| result.status.is_none()) {
                result.lines.push("an earlier step was interrupted".to_owned());
            }
        }
    }

    pub(crate) fn new(nonce: &str, steps: usize) -> Self {
        let results = vec![StepResult::default(); steps];
        Self {
            nonce: nonce.to_owned(),
            current_step: None,
            results,
            is_finished: false,
            stray_lines: Vec::new(),
            waiting_for: None,
        }
    }

    /// Returns whether no step has begun.
    pub(crate) fn has_no_started_step(&self) -> bool {
        self.current_step.is_none() && self.results.iter().all(|result| result.status.is_none())
    }

    /// Returns the text after the nonce of a marker line, or `None` if the line is step output.
    fn marker_text<'l>(&self, line: &'l str) -> Option<&'l str> {
        line.strip_prefix(&self.nonce)?.strip_prefix(' ')
    }

    pub(crate) fn is_marker(&self, line: &str) -> bool {
        self.marker_text(line).is_some()
    }

    pub(crate) fn parse_line(&mut self, line: &str) -> BatchLine {
        let Some(rest) = self.marker_text(line) else { return self.record_output(line) };
        let mut words = rest.split(' ');
        let (verb, position) = (words.next(), words.next().and_then(|p| p.parse::<usize>().ok()));
        match (verb, position) {
            (Some("begin"), Some(position)) if position < self.results.len() => {
                self.current_step = Some((position, Instant::now()));
                BatchLine::Began(position)
            }
            (Some("end"), Some(position)) if position < self.results.len() => {
                let began = self.current_step.take().map(|(_, began)| began.elapsed());
                self.results[position].millis = began.map_or(0, crate::exec::gather::millis);
                self.results[position].status = words.next().and_then(|s| s.parse().ok());
                BatchLine::Ended(position)
            }
            (Some("waits"), _) => {
                let (what, seen) = rest.trim_start_matches("waits ").split_once(' ').unwrap_or((rest, ""));
                self.waiting_for = Some(format!("waiting for {what}: {seen}"));
                BatchLine::Waiting(what.to_owned(), seen.to_owned())
            }
            (Some("free"), _) => {
                self.waiting_for = None;
                let (what, after) = rest.trim_start_matches("free ").split_once(' ').unwrap_or((rest, ""));
                BatchLine::Released(
                    what.to_owned(),
                    after.parse().map_or(0, |seconds: u64| seconds.saturating_mul(1000)),
                )
            }
            (Some("cause"), _) => {
                if let Some((position, _)) = self.current_step {
                    self.results[position].cause = Some(rest.trim_start_matches("cause ").to_owned());
                }
                BatchLine::Nothing
            }
            (Some("does"), _) => BatchLine::Progress(rest.trim_start_matches("does ").to_owned()),
            (Some("over"), _) => {
                self.is_finished = true;
                BatchLine::Nothing
            }
            _ => BatchLine::Nothing,
        }
    }

    fn record_output(&mut self, line: &str) -> BatchLine {
        if line.is_empty() {
            return BatchLine::Nothing;
        }
        let kept = match self.current_step {
            Some((position, _)) => &mut self.results[position].lines,
            None => &mut self.stray_lines,
        };
        if kept.len() == KEPT_LINES {
            kept.remove(0);
        }
        let line: String = line.chars().take(KEPT_WIDTH).collect();
        kept.push(line.clone());
        BatchLine::Output(line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markers_need_the_nonce_and_a_valid_position() {
        let mut parser = BatchOutputParser::new("N", 1);
        assert!(
            parser.is_marker("N begin 0") && !parser.is_marker("begin 0") && !parser.is_marker("M begin 0")
        );
        assert_eq!(
            ["N begin 1", "N end 1 0"].map(|line| parser.parse_line(line)),
            [BatchLine::Nothing, BatchLine::Nothing]
        );
        assert_eq!(parser.parse_line("N begin 0"), BatchLine::Began(0));
        assert_eq!(failure_message(parser.results.first(), Some(3)), "exited with status 3 and no output");
        assert_eq!(failure_message(parser.results.first(), None), "the step did not run");
    }

    /// A failure message starts with the root cause, which hundreds of later output lines could
    /// otherwise hide.
    #[test]
    fn failure_message_starts_with_the_root_cause() {
        let mut parser = BatchOutputParser::new("N", 1);
        parser.parse_line("N begin 0");
        (0..100).for_each(|line| drop(parser.parse_line(&format!("line {line}"))));
        parser.parse_line("N cause odd: no port is free");
        parser.parse_line("N end 0 100");
        let message = failure_message(parser.results.first(), Some(100));
        assert_eq!(message, "odd: no port is free\nline 95\nline 96\nline 97\nline 98\nline 99");
    }

    #[test]
    fn progress_and_wait_markers_are_parsed() {
        let mut parser = BatchOutputParser::new("N", 1);
        assert_eq!(
            parser.parse_line("N does patroni, 1 of 2"),
            BatchLine::Progress("patroni, 1 of 2".to_owned())
        );
        parser.parse_line("N begin 0");
        parser.parse_line("N waits apt held by apt");
        assert_eq!(parser.parse_line("N free apt 7"), BatchLine::Released("apt".to_owned(), 7000));
        parser.mark_interrupted(600);
        assert!(!parser.results[0].lines.concat().contains("waiting for"), "{:?}", parser.results);
    }

    #[test]
    fn interrupted_batch_fails_its_current_step() {
        let mut parser = BatchOutputParser::new("N", 2);
        for line in
            ["N begin 0", "", "N end 0 0", "N begin 1", "working", "N waits apt held by apt (pid 7) for 5 s"]
        {
            parser.parse_line(line);
        }
        parser.mark_interrupted(600);
        assert_eq!(parser.results[0].status, Some(0));
        assert_eq!(parser.results[1].status, Some(124));
        assert_eq!(parser.results[1].lines[1], "waiting for apt: held by apt (pid 7) for 5 s");
        assert_eq!(parser.results[1].lines[2], "the step timed out after 600 s, or the node went down");
    }
}
