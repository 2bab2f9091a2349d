//! Formats run events as the log lines that the terminal and plain reporters share.

use super::clean::clean_line;
use super::page::count;
use super::ui::Paint;
use crate::exec::{Deed, Event, Outcome};

/// The maximum number of steps of a batch that are listed by name.
const NAMED: usize = 3;

/// The level of detail of progress output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Detail {
    /// Whether to also report probes and each line of a step's output.
    pub(super) verbose: bool,
}

/// Returns the permanent log line for `event`, or `None` if the event is not logged.
pub(super) fn lasting(event: &Event, detail: Detail, paint: Paint) -> Option<String> {
    let line = match event {
        // The command prints the summary itself.
        Event::Connecting { .. } | Event::Progress { .. } | Event::RunEnded { .. } => return None,
        Event::Connected { host, millis } | Event::Probed { host, millis } => {
            let what = if matches!(event, Event::Connected { .. }) { "connected" } else { "gathered facts" };
            return detail.verbose.then(|| format!("{}: {what} in {millis} ms", clean_line(host)));
        }
        Event::Unreachable { host, kind, .. } => {
            format!("{} {}", clean_line(host), paint.yellow(kind.words()))
        }
        Event::RunStarted { run, total } => format!("Run {}: {}", clean_line(run), count(*total, "step")),
        Event::Resumed { run, step } => {
            format!("Run {} was interrupted at {}; resuming from there", clean_line(run), clean_line(step))
        }
        Event::Locked { hosts } => format!("Locked {}", clean_line(&hosts.join(", "))),
        Event::BatchStarted { host, steps } => {
            return detail.verbose.then(|| format!("{}: {}...", clean_line(host), batch(steps)));
        }
        Event::Output { host, line } => {
            return detail.verbose.then(|| format!("{}: {}", clean_line(host), paint.dim(&clean_line(line))));
        }
        Event::StepEnded { id, outcome, deed, millis, .. } => {
            let deed = deed.map_or("changed", Deed::word);
            return ended(id, (outcome, deed), *millis, detail, paint);
        }
        Event::Waiting { what, seen, .. } => {
            return detail.verbose.then(|| format!("waiting for {}: {}", clean_line(what), clean_line(seen)));
        }
        Event::Healthy { what, millis } => {
            format!("{}: {} after {}", clean_line(what), paint.green("healthy"), seconds(*millis))
        }
        Event::Free { what, millis } => format!("{}: available after {}", clean_line(what), seconds(*millis)),
        Event::Note { text } => clean_line(text),
    };
    Some(line)
}

fn ended(
    id: &str,
    (outcome, deed): (&Outcome, &str),
    millis: u64,
    detail: Detail,
    paint: Paint,
) -> Option<String> {
    let id = clean_line(id);
    Some(match outcome {
        Outcome::Changed => format!("{id}: {} after {}", paint.green(deed), seconds(millis)),
        Outcome::Unchanged => return detail.verbose.then(|| format!("{id}: unchanged")),
        Outcome::Failed { why } => format!("{id}: {} {}", paint.red("failed:"), clean_line(why)),
        Outcome::Skipped { because } => format!("{id}: {} {}", paint.yellow("skipped:"), clean_line(because)),
        Outcome::Deferred { because } => {
            format!("{id}: {} {}", paint.yellow("deferred:"), clean_line(because))
        }
    })
}

/// Lists the steps of a batch without their host, as in `file:/etc/a, unit:b and 3 more`.
pub(super) fn batch(steps: &[String]) -> String {
    let label = |id: &String| clean_line(id.split_once('/').map_or(id.as_str(), |(_, label)| label));
    let named: Vec<String> = steps.iter().take(NAMED).map(label).collect();
    let more = steps.len().saturating_sub(NAMED);
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    format!("{}{more}", named.join(", "))
}

/// Formats a duration as `0.4 s` or, from ten seconds, as `12 s`.
pub(super) fn seconds(millis: u64) -> String {
    if millis < 10_000 {
        format!("{}.{} s", millis / 1000, millis % 1000 / 100)
    } else {
        format!("{} s", millis / 1000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_cannot_draw() {
        let output = Event::Output { host: "n1".into(), line: "\u{1b}[2Jgone\r".into() };
        let said = |verbose| lasting(&output, Detail { verbose }, Paint::default());
        assert_eq!(said(false), None);
        assert_eq!(said(true).as_deref(), Some("n1: gone"));
        let failed = Event::StepEnded {
            host: "n1".into(),
            id: "n1/unit:a".into(),
            outcome: Outcome::Failed { why: "one\ntwo".into() },
            deed: None,
            millis: 1,
        };
        let line = lasting(&failed, Detail { verbose: false }, Paint::default());
        assert_eq!(line.as_deref(), Some("n1/unit:a: failed: one two"));
    }

    #[test]
    fn words() {
        let steps: Vec<String> = ["n1/a:1", "n1/b:2", "n1/c:3", "n1/d:4"].map(str::to_owned).into();
        assert_eq!(batch(&steps), "a:1, b:2, c:3 and 1 more");
        assert_eq!([seconds(40), seconds(1250), seconds(61_900)], ["0.0 s", "1.2 s", "61 s"]);
    }
}
