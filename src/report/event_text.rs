//! Formats run events as the log lines that the terminal and plain reporters share.

use super::sanitize::sanitize_line;
use super::text::{pluralize, wrap_lines};
use super::ui::OutputStyle;
use crate::exec::{Event, Outcome, StepAction};

/// The maximum number of steps of a batch that are listed by name.
const MAX_NAMED_STEPS: usize = 3;

/// The level of detail of progress output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Verbosity {
    /// Whether progress output also includes probes and each line of a step's output.
    pub(super) verbose: bool,
}

/// Returns the log line for `event`, wrapped to the width of a progress line, or `None` if the event is not
/// logged.
pub(super) fn format_event(event: &Event, verbosity: Verbosity, paint: OutputStyle) -> Option<String> {
    describe_event(event, verbosity, paint).map(|line| wrap_lines(&line, paint.progress_width(), true))
}

fn describe_event(event: &Event, verbosity: Verbosity, paint: OutputStyle) -> Option<String> {
    let line = match event {
        // These events get no log line. The command itself prints the summary at the end of a run.
        Event::Connecting { .. } | Event::Progress { .. } | Event::RunEnded { .. } => return None,
        Event::Connected { .. }
        | Event::Probed { .. }
        | Event::BatchStarted { .. }
        | Event::Output { .. }
        | Event::Waiting { .. } => return format_verbose_event(event, verbosity, paint),
        Event::Unreachable { host, kind, .. } => {
            format!("{} {}", sanitize_line(host), paint.yellow(kind.singular_phrase()))
        }
        Event::RunStarted { run, total } => {
            format!("Run {}: {}", sanitize_line(run), pluralize(*total, "step"))
        }
        Event::Resumed { run, step } => {
            format!(
                "Run {} was interrupted {}{}; resuming from there",
                sanitize_line(run),
                // The position is a list of ids, or a phrase.
                if step.contains('/') { "at " } else { "" },
                sanitize_line(step)
            )
        }
        Event::Locked { hosts } => format!("Locked {}", sanitize_line(&hosts.join(", "))),
        Event::StepEnded { id, outcome, deed, millis, .. } => {
            let action_name = deed.map_or("changed", StepAction::as_str);
            return format_step_result(id, (outcome, action_name), *millis, verbosity, paint);
        }
        Event::Healthy { what, millis } => {
            format!("{}: {} after {}", sanitize_line(what), paint.green("healthy"), format_duration(*millis))
        }
        Event::Free { what, millis } => {
            format!("{}: available after {}", sanitize_line(what), format_duration(*millis))
        }
        Event::Phase { subject, phase, host, millis } => {
            sanitize_line(&format!("{subject}: {phase} on {host} took {}", format_duration(*millis)))
        }
        Event::Note { text } => sanitize_line(text),
    };
    Some(line)
}

/// Returns the log line for an event that is only logged in verbose mode.
fn format_verbose_event(event: &Event, verbosity: Verbosity, paint: OutputStyle) -> Option<String> {
    if !verbosity.verbose {
        return None;
    }
    let line = match event {
        Event::Connected { host, millis } => format!("{}: connected in {millis} ms", sanitize_line(host)),
        Event::Probed { host, millis } => format!("{}: gathered facts in {millis} ms", sanitize_line(host)),
        Event::BatchStarted { host, steps } => format!("{}: {}...", sanitize_line(host), format_batch(steps)),
        Event::Output { host, line } => {
            format!("{}: {}", sanitize_line(host), paint.dim(&sanitize_line(line)))
        }
        Event::Waiting { what, seen, .. } => {
            format!("waiting for {}: {}", sanitize_line(what), sanitize_line(seen))
        }
        _ => return None,
    };
    Some(line)
}

fn format_step_result(
    id: &str,
    (outcome, action_name): (&Outcome, &str),
    millis: u64,
    verbosity: Verbosity,
    paint: OutputStyle,
) -> Option<String> {
    let id = sanitize_line(id);
    Some(match outcome {
        Outcome::Changed => format!("{id}: {} after {}", paint.green(action_name), format_duration(millis)),
        Outcome::Unchanged => return verbosity.verbose.then(|| format!("{id}: unchanged")),
        Outcome::Failed { why } => format!("{id}: {} {}", paint.red("failed:"), sanitize_line(why)),
        Outcome::Skipped { because } => {
            format!("{id}: {} {}", paint.yellow("skipped:"), sanitize_line(because))
        }
        Outcome::Deferred { because } => {
            format!("{id}: {} {}", paint.yellow("deferred:"), sanitize_line(because))
        }
    })
}

/// Lists the steps of a batch without their host, as in `file:/etc/a, unit:b and 3 more`.
pub(super) fn format_batch(steps: &[String]) -> String {
    let label = |id: &String| sanitize_line(id.split_once('/').map_or(id.as_str(), |(_, label)| label));
    let named: Vec<String> = steps.iter().take(MAX_NAMED_STEPS).map(label).collect();
    let more = steps.len().saturating_sub(MAX_NAMED_STEPS);
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    format!("{}{more}", named.join(", "))
}

/// Formats a duration as `0.4 s` or, from ten seconds, as `12 s`.
pub(super) fn format_duration(millis: u64) -> String {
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
    fn host_output_cannot_control_the_terminal() {
        let output = Event::Output { host: "n1".into(), line: "\u{1b}[2Jgone\r".into() };
        let logged = |verbose| format_event(&output, Verbosity { verbose }, OutputStyle::default());
        assert_eq!(logged(false), None);
        assert_eq!(logged(true).as_deref(), Some("n1: gone"));
        let failed = Event::StepEnded {
            host: "n1".into(),
            id: "n1/unit:a".into(),
            outcome: Outcome::Failed { why: "one\ntwo".into() },
            deed: None,
            millis: 1,
        };
        let line = format_event(&failed, Verbosity { verbose: false }, OutputStyle::default());
        assert_eq!(line.as_deref(), Some("n1/unit:a: failed: one two"));
    }

    #[test]
    fn formats_batches_and_durations() {
        let steps: Vec<String> = ["n1/a:1", "n1/b:2", "n1/c:3", "n1/d:4"].map(str::to_owned).into();
        assert_eq!(format_batch(&steps), "a:1, b:2, c:3 and 1 more");
        assert_eq!(
            [format_duration(40), format_duration(1250), format_duration(61_900)],
            ["0.0 s", "1.2 s", "61 s"]
        );
    }

    #[test]
    fn long_lines_are_wrapped_without_losing_words() {
        let note = Event::Note { text: "word ".repeat(200) };
        for (columns, max_width) in [(None, 159), (Some(40), 40)] {
            let paint = OutputStyle { columns, ..OutputStyle::default() };
            let text = format_event(&note, Verbosity { verbose: false }, paint).unwrap();
            assert!(text.lines().all(|line| line.len() <= max_width), "{text}");
            assert_eq!(text.matches("word").count(), 200);
        }
    }
}
