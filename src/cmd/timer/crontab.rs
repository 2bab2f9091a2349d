//! Crontab entries: schedules for any interval, and quoting that survives cron.

use crate::base::shell::quote;
use crate::report::error::{Failure, Reason};

/// The maximum length of a crontab command. Debian's cron rejects a longer command.
const MAX_COMMAND_BYTES: usize = 998;

/// Quotes a shell word without a literal newline, which a crontab cannot contain.
pub(crate) fn quote_on_one_line(value: &str) -> String {
    if !value.contains('\n') {
        return quote(value);
    }
    format!("\"$(printf %b {})\"", quote(&value.replace('\\', r"\\").replace('\n', r"\n")))
}

/// Returns the entry that runs a one-line shell command at the times of a [`schedule`].
pub(crate) fn entry((schedule, guard): &(String, String), command: &str) -> Result<String, Failure> {
    let command = escape(&format!("{guard}{command}"));
    if command.len() > MAX_COMMAND_BYTES {
        let message = format!(
            "the crontab command would have {} characters, and cron accepts {MAX_COMMAND_BYTES}",
            command.len()
        );
        return Err(Failure::new(Reason::Usage, message)
            .hint("move the notification command into a script, or run this again with a shorter PATH"));
    }
    Ok(format!("{schedule} {command}"))
}

/// Returns the five time fields of a crontab entry, and a shell condition if cron alone would run the entry
/// more often than every `minutes` minutes.
///
/// Cron restarts its count every hour or day: `*/45` fires at :00 and :45. For such an interval the entry
/// fires more often, at a common divisor, and the condition allows one run per interval.
pub(crate) fn schedule(minutes: u32) -> (String, String) {
    let step =
        (1..=60).rfind(|step| 60_u32.is_multiple_of(*step) && minutes.is_multiple_of(*step)).unwrap_or(1);
    let hours = minutes / 60;
    let fields = match step {
        60 if hours == 24 => return ("0 0 * * *".to_owned(), String::new()),
        60 if 24_u32.is_multiple_of(hours) => return (format!("0 */{hours} * * *"), String::new()),
        60 => "0 * * * *".to_owned(),
        _ => format!("*/{step} * * * *"),
    };
    let guard = format!("[ $(($(date +%s) / 60 % {minutes})) -lt {step} ] || exit 0; ");
    (fields, if step == minutes { String::new() } else { guard })
}

/// Escapes `%` in a crontab command, because cron ends the command at that character.
///
/// Debian's cron also turns two backslashes into one, and cronie does not. Putting an empty pair of quotes
/// between the backslashes works with both programs. This is safe because `quote` leaves such a backslash
/// only inside single quotes.
fn escape(command: &str) -> String {
    let mut escaped = String::new();
    for character in command.chars() {
        if matches!(character, '\\' | '%') && escaped.ends_with('\\') {
            escaped.push_str("''");
        }
        if character == '%' {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    fn sh(script: &str) -> String {
        String::from_utf8(Command::new("sh").args(["-c", script]).output().unwrap().stdout).unwrap()
    }

    #[test]
    fn words_reach_the_program_unchanged() {
        for word in ["50%", "mail -s \"$(date +%F)\" 'me'", "one\ntwo \\n %s", r"a\\b \% c\", r"\'%"] {
            let escaped = escape(&format!("printf %s {}", quote_on_one_line(word)));
            let has_bare_percent = escaped.replace(r"\%", "").contains('%');
            assert!(!has_bare_percent && !escaped.contains('\n') && !escaped.contains(r"\\"), "{escaped}");
            assert_eq!(sh(&escaped.replace(r"\%", "%")), word);
        }
    }

    #[test]
    fn intervals_that_divide_an_hour_or_a_day_need_no_guard() {
        let entries = [15, 60, 360, 1440].map(|minutes| entry(&schedule(minutes), "x").unwrap());
        assert_eq!(entries, ["*/15 * * * * x", "0 */1 * * * x", "0 */6 * * * x", "0 0 * * * x"]);
    }

    #[test]
    fn other_intervals_are_even_across_hours_and_days() {
        for (minutes, step, fields) in [(7, 1, "*/1"), (45, 15, "*/15"), (90, 30, "*/30"), (300, 60, "0")] {
            let (schedule, guard) = schedule(minutes);
            assert_eq!(schedule, format!("{fields} * * * *"));
            // The offset of 345 minutes simulates a time zone that is not a whole number of hours from UTC.
            let starts = sh(&format!(
                "date() {{ echo $((t * 60 + 1)); }}; for t in $(seq 345 {step} {}); do ({guard}echo $t); done",
                345 + 10 * minutes
            ));
            let starts: Vec<u32> = starts.lines().map(|line| line.parse().unwrap()).collect();
            assert!(starts.len() >= 10 && starts.windows(2).all(|w| w[1] - w[0] == minutes), "{starts:?}");
        }
    }

    #[test]
    fn a_command_that_cron_would_reject_is_an_error() {
        assert_eq!(entry(&schedule(15), &"x".repeat(999)).unwrap_err().reason, Reason::Usage);
    }
}
