//! Schedules as cron expressions, and their conversion to systemd calendar events.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use super::characters::quoted;
use super::invalid::{Confidence, InvalidValue};

pub(super) const DAYS: [&str; 7] =
    ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];
const MONTHS: [&str; 12] =
    ["JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"];

/// The shorthands of cron, each with its calendar event. A week starts on Sunday in cron, and on Monday in systemd.
const SHORTHANDS: [(&str, &str); 7] = [
    ("@yearly", "yearly"),
    ("@annually", "yearly"),
    ("@monthly", "monthly"),
    ("@weekly", "Sun 00:00"),
    ("@daily", "daily"),
    ("@midnight", "daily"),
    ("@hourly", "hourly"),
];

/// The reason why a schedule is rejected.
pub(super) type Reason = String;

/// Checks a cron expression such as `0 * * * *`. K3s also accepts `@daily` and `@every 6h`.
pub(crate) fn cron(text: &str) -> Result<(), InvalidValue> {
    check_cron(text).map_err(|reason| {
        let message = format!("is {}, which is not a cron schedule: {reason}", quoted(text));
        let invalid = InvalidValue::new("HAC-E018", message);
        let time = text
            .split_once(':')
            .and_then(|(hour, minute)| Some((hour.parse::<u8>().ok()?, minute.parse::<u8>().ok()?)));
        let candidates = [
            time.map(|(hour, minute)| format!("{minute} {hour} * * *")),
            text.strip_suffix(" 7").map(|start| format!("{start} 0")),
            Some(format!("@{text}")),
        ];
        match candidates.into_iter().flatten().find(|fixed| check_cron(fixed).is_ok()) {
            Some(fixed) => invalid.correct(&fixed),
            None => invalid.propose(
                Confidence::Example,
                "0 * * * *",
                "write minute, hour, day, month and weekday, such as VALUE",
            ),
        }
    })
}

fn check_cron(text: &str) -> Result<(), Reason> {
    if SHORTHANDS.iter().any(|(shorthand, _)| *shorthand == text) {
        return Ok(());
    }
    if let Some(every) = text.strip_prefix("@every ") {
        let split = every.find(|c: char| !c.is_ascii_digit()).unwrap_or(0);
        let valid = split > 0 && matches!(&every[split..], "s" | "m" | "h") && every[..split] != *"0";
        return if valid { Ok(()) } else { Err(format!("{every:?} is not a duration")) };
    }
    parse_fields(text, 6).map(drop)
}

/// Returns true if `text` has the form of a cron expression, which no calendar event has.
pub(super) fn is_cron(text: &str) -> bool {
    let is_fields = text.split_ascii_whitespace().count() >= 5
        && text.starts_with(|c: char| c.is_ascii_digit() || c == '*');
    (is_fields && !text.contains(':')) || SHORTHANDS.iter().any(|(shorthand, _)| *shorthand == text)
}

/// Returns the calendar event that triggers at the same times as the cron expression `text`.
pub(super) fn to_calendar(text: &str) -> Result<String, Reason> {
    if let Some((_, event)) = SHORTHANDS.iter().find(|(shorthand, _)| *shorthand == text) {
        return Ok((*event).to_owned());
    }
    let text = without_seconds(text).unwrap_or(text);
    let [minutes, hours, days, months, weekdays] = parse_fields(text, 7)?;
    let fields: Vec<&str> = text.split_ascii_whitespace().collect();
    if [2, 4].iter().all(|index| !["*", "?"].contains(&fields[*index])) {
        return Err("cron triggers on the day or the weekday, and systemd only on both".to_owned());
    }
    let names = (1..=7_u32).zip(DAYS.iter().cycle().skip(1));
    let names: Vec<&str> = names
        .filter(|(day, _)| weekdays.contains(day) || weekdays.contains(&(day % 7)))
        .map(|(_, name)| &name[..3])
        .collect();
    let date = format!("*-{}-{}", format_field(&months, &(1..=12)), format_field(&days, &(1..=31)));
    let time = format!("{}:{}", format_field(&hours, &(0..=23)), format_field(&minutes, &(0..=59)));
    let words = [(names.len() < 7).then(|| names.join(",")), (date != "*-*-*").then_some(date), Some(time)];
    Ok(words.into_iter().flatten().collect::<Vec<_>>().join(" "))
}

/// Returns the last five fields of a Quartz or Spring expression that starts with second 0. A `?` tells it from one that
/// ends with a year. The two number their weekdays differently, so only names are accepted.
fn without_seconds(text: &str) -> Option<&str> {
    let rest = text.strip_prefix("0 ")?;
    let [_, _, day, _, weekday] = rest.split_ascii_whitespace().collect::<Vec<_>>()[..] else { return None };
    ([day, weekday].contains(&"?") && !weekday.contains(|c: char| c.is_ascii_digit())).then_some(rest)
}

/// Formats the values of a field as `*`, as a start with a step, or as a list.
fn format_field(values: &BTreeSet<u32>, range: &RangeInclusive<u32>) -> String {
    let list: Vec<u32> = values.iter().copied().collect();
    // If a step does not divide the range, systemd 252 skips the first value of the next hour, day or month.
    let is_even = |first: u32, step: u32| {
        (range.end() + 1 - range.start()).is_multiple_of(step)
            && first - range.start() < step
            && steps(first, *range.end(), step).eq(values.iter().copied())
    };
    match list[..] {
        _ if list.len() == range.clone().count() => "*".to_owned(),
        [first, second, _, ..] if is_even(first, second - first) => format!("{first:02}/{}", second - first),
        _ => list.iter().map(|value| format!("{value:02}")).collect::<Vec<_>>().join(","),
    }
}

fn steps(first: u32, last: u32, step: u32) -> impl Iterator<Item = u32> {
    (first..=last).filter(move |value| (value - first).is_multiple_of(step))
}

/// Returns the minutes, hours, days, months and weekdays of a cron expression.
fn parse_fields(text: &str, last_weekday: u32) -> Result<[BTreeSet<u32>; 5], Reason> {
    let fields: Vec<&str> = text.split_ascii_whitespace().collect();
    let [minute, hour, day, month, weekday] = fields[..] else {
        return Err(format!("it has {} fields, not five", fields.len()));
    };
    Ok([
        parse_field(minute, "a minute", &(0..=59), &[])?,
        parse_field(hour, "an hour", &(0..=23), &[])?,
        parse_field(day, "a day", &(1..=31), &[])?,
        parse_field(month, "a month", &(1..=12), &MONTHS)?,
        parse_field(weekday, "a weekday", &(0..=last_weekday), &DAYS.map(|day| &day[..3]))?,
    ])
}

/// Returns the values of one field. `names` stand for the first values of `range`.
fn parse_field(
    text: &str,
    what: &str,
    range: &RangeInclusive<u32>,
    names: &[&str],
) -> Result<BTreeSet<u32>, Reason> {
    let number = |word: &str| match range.clone().zip(names).find(|(_, name)| name.eq_ignore_ascii_case(word))
    {
        Some((value, _)) => Ok(value),
        None => check_number(Some(word), what, range).map(|()| word.parse().unwrap_or_default()),
    };
    let mut values = BTreeSet::new();
    for part in text.split(',') {
        let (span, step) = part.split_once('/').map_or((part, None), |(span, step)| (span, Some(step)));
        check_number(step, "a step", &(1..=range.end() + 1))?;
        let (first, last) = match span.split_once('-') {
            _ if span == "*" || span == "?" => (*range.start(), *range.end()),
            Some((from, to)) => (number(from)?, number(to)?),
            None => (number(span)?, if step.is_some() { *range.end() } else { number(span)? }),
        };
        if first > last {
            return Err(format!("{span} runs backwards"));
        }
        values.extend(steps(first, last, step.and_then(|step| step.parse().ok()).unwrap_or(1)));
    }
    Ok(values)
}

pub(super) fn check_number(
    text: Option<&str>,
    what: &str,
    range: &RangeInclusive<u32>,
) -> Result<(), Reason> {
    let Some(text) = text else { return Ok(()) };
    let digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if digits && text.parse().is_ok_and(|number| range.contains(&number)) {
        return Ok(());
    }
    Err(format!("{text:?} is not {what} from {} to {}", range.start(), range.end()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validates_cron_expressions() {
        for text in ["0 * * * *", "*/5 0-6 1,15 JAN-MAR mon", "@daily", "@every 6h", "0 0 ? * 0"] {
            assert!(cron(text).is_ok(), "{text}");
        }
        for text in [
            "1s",
            "* * * *",
            "60 * * * *",
            "0 24 * * *",
            "0 0 0 * *",
            "0 0 * * 8",
            "Sun 02:00",
            "@every x",
            "*/0 * * * *",
        ] {
            assert!(cron(text).is_err(), "{text}");
        }
    }
}
