//! Parses the output of a batch into one result for each step.

use std::time::Instant;

/// The result of one step of a batch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Receipt {
    /// The exit status, or `None` if the step never ran.
    pub status: Option<i32>,
    /// The last lines that the step printed.
    pub lines: Vec<String>,
    /// The root cause of a failure, if the step reported one.
    pub cause: Option<String>,
    /// The time between the arrival of the step's begin and end markers.
    pub millis: u64,
}

/// The number of output lines shown for a failed step, enough for the end of a service log and the
/// rollback messages.
const SHOWN: usize = 20;
/// The number of characters shown per line. Some services log their entire state on one line.
const SHOWN_WIDTH: usize = 300;

/// The number of output lines shown if the step reported a root cause.
const SHOWN_AFTER: usize = 5;

/// Returns the error message for a failed step: the root cause, if one was reported, and the end of
/// the output.
pub(super) fn tail(receipt: Option<&Receipt>, status: Option<i32>) -> String {
    let lines = receipt.map_or(&[][..], |receipt| &receipt.lines);
    // Lines are truncated only after redaction, because a partial secret would not be recognized.
    let short = |line: &String| line.chars().take(SHOWN_WIDTH).collect::<String>();
    let cause = receipt.and_then(|receipt| receipt.cause.as_ref());
    let shown = if cause.is_some() { SHOWN_AFTER } else { SHOWN };
    let last = lines[lines.len().saturating_sub(shown)..].iter();
    let lines = cause.into_iter().chain(last).map(short).collect::<Vec<_>>().join("\n");
    match status {
        _ if !lines.is_empty() => lines,
        Some(status) => format!("exited with status {status} and no output"),
        None => "the step did not run".to_owned(),
    }
}

/// A line-by-line parser for the output of a batch. Lines that start with the nonce are markers
/// from the batch script, and all others are step output.
#[derive(Debug)]
pub(super) struct Reader {
    nonce: String,
    open: Option<(usize, Instant)>,
    pub receipts: Vec<Receipt>,
    pub over: bool,
    /// The lines that were printed outside any step.
    pub stray: Vec<String>,
    /// A description of the lock that the current step is waiting for, and of its holder.
    waits: Option<String>,
}

/// The meaning of one line of batch output.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Line {
    Began(usize),
    Ended(usize),
    Said(String),
    /// The step is waiting for a lock. Holds the lock's name and a description of its holder.
    Waits(String, String),
    /// The lock was released. Holds the lock's name and the wait in milliseconds.
    Free(String, u64),
    /// The step reported its progress.
    Does(String),
    Nothing,
}

/// The exit status that `timeout` returns when the time limit is reached.
const TIMED_OUT: i32 = 124;

/// The number of output lines kept per step, which is enough to diagnose a failure.
const KEPT: usize = 40;
/// The number of characters kept per line.
const WIDTH: usize = 2000;

impl Reader {
    /// Fails the step that was running when the batch ended early, because it timed out or was
    /// killed.
    pub(super) fn cut(&mut self, seconds: u64) {
        if let Some((position, _)) = self.open.take() {
            let receipt = &mut self.receipts[position];
            receipt.status = Some(TIMED_OUT);
            receipt.lines.extend(self.waits.take());
            receipt.lines.push(format!("the step timed out after {seconds} s, or the node went down"));
            for receipt in self.receipts.iter_mut().filter(|receipt| receipt.status.is_none()) {
                receipt.lines.push("an earlier step was interrupted".to_owned());
            }
        }
    }

    pub(super) fn new(nonce: &str, steps: usize) -> Self {
        let receipts = vec![Receipt::default(); steps];
        Self { nonce: nonce.to_owned(), open: None, receipts, over: false, stray: Vec::new(), waits: None }
    }

    /// Returns whether no step has begun.
    pub(super) fn is_untouched(&self) -> bool {
        self.open.is_none() && self.receipts.iter().all(|receipt| receipt.status.is_none())
    }

    /// Returns the text after the nonce of a marker line, or `None` if the line is step output.
    fn told<'l>(&self, line: &'l str) -> Option<&'l str> {
        line.strip_prefix(&self.nonce)?.strip_prefix(' ')
    }

    pub(super) fn is_own(&self, line: &str) -> bool {
        self.told(line).is_some()
    }

    pub(super) fn line(&mut self, line: &str) -> Line {
        let Some(rest) = self.told(line) else { return self.said(line) };
        let mut words = rest.split(' ');
        let (verb, position) = (words.next(), words.next().and_then(|p| p.parse::<usize>().ok()));
        match (verb, position) {
            (Some("begin"), Some(position)) if position < self.receipts.len() => {
                self.open = Some((position, Instant::now()));
                Line::Began(position)
            }
            (Some("end"), Some(position)) if position < self.receipts.len() => {
                let began = self.open.take().map(|(_, began)| began.elapsed());
                self.receipts[position].millis = began.map_or(0, super::gather::millis);
                self.receipts[position].status = words.next().and_then(|s| s.parse().ok());
                Line::Ended(position)
            }
            (Some("waits"), _) => {
                let (what, seen) = rest.trim_start_matches("waits ").split_once(' ').unwrap_or((rest, ""));
                self.waits = Some(format!("waiting for {what}: {seen}"));
                Line::Waits(what.to_owned(), seen.to_owned())
            }
            (Some("free"), _) => {
                self.waits = None;
                let (what, after) = rest.trim_start_matches("free ").split_once(' ').unwrap_or((rest, ""));
                Line::Free(
                    what.to_owned(),
                    after.parse().map_or(0, |seconds: u64| seconds.saturating_mul(1000)),
                )
            }
            (Some("cause"), _) => {
                if let Some((position, _)) = self.open {
                    self.receipts[position].cause = Some(rest.trim_start_matches("cause ").to_owned());
                }
                Line::Nothing
            }
            (Some("does"), _) => Line::Does(rest.trim_start_matches("does ").to_owned()),
            (Some("over"), _) => {
                self.over = true;
                Line::Nothing
            }
            _ => Line::Nothing,
        }
    }

    fn said(&mut self, line: &str) -> Line {
        if line.is_empty() {
            return Line::Nothing;
        }
        let kept = match self.open {
            Some((position, _)) => &mut self.receipts[position].lines,
            None => &mut self.stray,
        };
        if kept.len() == KEPT {
            kept.remove(0);
        }
        let line: String = line.chars().take(WIDTH).collect();
        kept.push(line.clone());
        Line::Said(line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lines_of_the_batch_itself_are_read_and_only_for_its_steps() {
        let mut reader = Reader::new("N", 1);
        assert!(reader.is_own("N begin 0") && !reader.is_own("begin 0") && !reader.is_own("M begin 0"));
        assert_eq!(["N begin 1", "N end 1 0"].map(|line| reader.line(line)), [Line::Nothing, Line::Nothing]);
        assert_eq!(reader.line("N begin 0"), Line::Began(0));
        assert_eq!(tail(reader.receipts.first(), Some(3)), "exited with status 3 and no output");
        assert_eq!(tail(reader.receipts.first(), None), "the step did not run");
    }

    /// The cause may be buried under hundreds of later output lines.
    #[test]
    fn what_went_wrong_first_is_told_first() {
        let mut reader = Reader::new("N", 1);
        reader.line("N begin 0");
        (0..100).for_each(|line| drop(reader.line(&format!("line {line}"))));
        reader.line("N cause odd: no port is free");
        reader.line("N end 0 100");
        let told = tail(reader.receipts.first(), Some(100));
        assert_eq!(told, "odd: no port is free\nline 95\nline 96\nline 97\nline 98\nline 99");
    }

    #[test]
    fn a_step_says_what_it_does_and_waits_for() {
        let mut reader = Reader::new("N", 1);
        assert_eq!(reader.line("N does patroni, 1 of 2"), Line::Does("patroni, 1 of 2".to_owned()));
        reader.line("N begin 0");
        reader.line("N waits apt held by apt");
        assert_eq!(reader.line("N free apt 7"), Line::Free("apt".to_owned(), 7000));
        reader.cut(600);
        assert!(!reader.receipts[0].lines.concat().contains("waiting for"), "{:?}", reader.receipts);
    }

    #[test]
    fn a_unit_that_was_stopped_fails_the_step_it_was_in() {
        let mut reader = Reader::new("N", 2);
        for line in
            ["N begin 0", "", "N end 0 0", "N begin 1", "working", "N waits apt held by apt (pid 7) for 5 s"]
        {
            reader.line(line);
        }
        reader.cut(600);
        assert_eq!(reader.receipts[0].status, Some(0));
        assert_eq!(reader.receipts[1].status, Some(124));
        assert_eq!(reader.receipts[1].lines[1], "waiting for apt: held by apt (pid 7) for 5 s");
        assert_eq!(reader.receipts[1].lines[2], "the step timed out after 600 s, or the node went down");
    }
}
