//! Schedules as systemd calendar events.

use std::iter::successors;
use std::ops::RangeInclusive;

use jiff::civil::{Date, date};

use super::characters::quoted;
use super::cron::{DAYS, Reason, check_number, is_cron, to_calendar};
use super::invalid::{Confidence, InvalidValue};
use super::time_zone::time_zones;

/// The shorthands from systemd.time(7), "Calendar events".
const SHORTHANDS: [&str; 9] =
    ["minutely", "hourly", "daily", "weekly", "monthly", "quarterly", "semiannually", "yearly", "annually"];

/// The longest interval of each shorthand, in days.
const SHORTHAND_DAYS: [u32; 9] = [1, 1, 1, 7, 31, 92, 184, 366, 366];

/// The year of the first release. The limit does not follow the clock, because a valid inventory must stay valid.
const FIRST_YEAR: u32 = 2026;

/// Parses a calendar event, or a cron expression that means the same as one.
pub(crate) fn schedule(text: &str) -> Result<String, InvalidValue> {
    let event = to_calendar(text).unwrap_or_else(|_| text.to_owned());
    let lower = event.to_ascii_lowercase();
    calendar(&event).map(|()| if SHORTHANDS.contains(&lower.as_str()) { lower } else { event })
}

/// Checks a systemd calendar event, such as `Sun 02:00` or `Mon..Fri *-*-* 02:00:00`.
pub(crate) fn calendar(text: &str) -> Result<(), InvalidValue> {
    let invalid = |reason: &str| {
        let message = format!("is {}, which is not a systemd calendar event: {reason}", quoted(text));
        let wording = "write for example VALUE; `systemd-analyze calendar` shows when an event triggers";
        InvalidValue::new("HAC-E018", message).propose(Confidence::Example, "Sun 02:00", wording)
    };
    if is_cron(text) {
        return Err(match to_calendar(text) {
            Ok(event) => invalid("this is cron syntax").correct(&event),
            Err(reason) => invalid(&reason),
        });
    }
    check_calendar(text).map_err(|reason| invalid(&reason))
}

fn check_calendar(text: &str) -> Result<(), Reason> {
    if text.trim() != text {
        return Err("it starts or ends with a space".to_owned());
    }
    let mut words: Vec<&str> = text.split_ascii_whitespace().collect();
    let last = words.last().copied().filter(|_| words.len() > 1).unwrap_or_default();
    if is_time_zone(last) {
        words.pop();
        if text.ends_with(&format!("  {last}")) {
            return Err("several spaces precede the time zone".to_owned());
        }
    } else if last.contains('/') && last.starts_with(|c: char| c.is_ascii_alphabetic()) {
        return Err(format!("{last:?} is not a time zone"));
    }
    let mut rest = words.as_slice();
    if matches!(rest, [word] if SHORTHANDS.contains(&word.to_ascii_lowercase().as_str())) {
        return Ok(());
    }
    if let [first, more @ ..] = rest
        && first.starts_with(|c: char| c.is_ascii_alphabetic())
    {
        check_weekdays(first)?;
        rest = more;
    }
    match rest {
        [] if words.is_empty() => Err("it is empty".to_owned()),
        [] => Ok(()),
        [time] if time.contains(':') => check_time(time),
        [day] => check_date(day),
        [day, time] => check_date(day).and_then(|()| check_time(time)),
        _ => Err("it has more than weekdays, a date and a time".to_owned()),
    }
}

/// Returns true for a time zone such as `UTC`, `Europe/Berlin` or `CET`.
fn is_time_zone(word: &str) -> bool {
    word.eq_ignore_ascii_case("UTC") || time_zones().any(|zone| zone == word)
}

fn check_weekdays(text: &str) -> Result<(), Reason> {
    let day_number = |day: &str| -> Result<usize, Reason> {
        let known = |name: &&str| name.eq_ignore_ascii_case(day) || name[..3].eq_ignore_ascii_case(day);
        // Number Sunday last, because systemd's weekday ranges run from Monday to Sunday.
        let at = DAYS.iter().position(known).ok_or(format!("{day:?} is not a weekday"))?;
        Ok(if at == 0 { DAYS.len() } else { at })
    };
    text.split(',').try_for_each(|part| {
        let (from, to) = part.split_once("..").or_else(|| part.split_once('-')).unwrap_or((part, part));
        let (first, last) = (day_number(from)?, day_number(to)?);
        if first <= last { Ok(()) } else { Err(format!("{part} runs backwards: a week is Mon..Sun")) }
    })
}

/// Checks a date such as `2026-12-24`, `*-*-01`, `12-24` or `*-02~01`. A tilde counts from the end of the
/// month.
fn check_date(text: &str) -> Result<(), Reason> {
    let (front, day) =
        text.rsplit_once(['-', '~']).ok_or(format!("{text:?} is neither a date nor a time"))?;
    let (year, month) = front.rsplit_once('-').map_or((None, front), |(year, month)| (Some(year), month));
    year.map_or(Ok(()), |year| check_field(year, "a year", &(1970..=2199)))?;
    let last = year.and_then(|year| year.split([',', '.', '/']).filter_map(|year| year.parse().ok()).max());
    if last.is_some_and(|last: u32| last < FIRST_YEAR) {
        return Err(format!("{text} is in the past and never triggers"));
    }
    check_field(month, "a month", &(1..=12))?;
    if text[front.len()..].starts_with('~') {
        return check_days_from_end(day);
    }
    check_field(day, "a day", &(1..=31))?;
    let longest = match month.trim_start_matches('0') {
        "2" => 29,
        "4" | "6" | "9" | "11" => 30,
        _ => 31,
    };
    if day.parse().is_ok_and(|day: u32| day > longest) {
        return Err(format!("month {month} has no day {day}"));
    }
    Ok(())
}

/// Checks days that count from the end of the month. Their steps run towards that end.
fn check_days_from_end(text: &str) -> Result<(), Reason> {
    text.split(',').try_for_each(|part| match part.split_once('/').filter(|_| !part.contains("..")) {
        Some((start, step)) => {
            check_number(Some(start), "a day", &(2..=28))?;
            check_number(Some(step), "a step", &(1..=start.parse::<u32>().unwrap_or(1) - 1))
        }
        None if part == "*" && part != text => Err("* cannot be part of a list".to_owned()),
        None => check_field(part, "a day", &(1..=28)),
    })
}

fn check_time(text: &str) -> Result<(), Reason> {
    let parts: Vec<&str> = text.split(':').collect();
    let (hour, minute, second) = match parts[..] {
        [hour, minute] => (hour, minute, "0"),
        [hour, minute, second] => (hour, minute, second),
        _ => return Err(format!("{text:?} is not a time in the form hours:minutes")),
    };
    check_field(hour, "an hour", &(0..=23))?;
    check_field(minute, "a minute", &(0..=59))?;
    check_seconds(second)
}

/// Checks the seconds of a time, which can have fractions.
fn check_seconds(text: &str) -> Result<(), Reason> {
    let whole = |number: &str| match number.split_once('.') {
        Some((whole, fraction)) if whole != "*" && fraction.parse::<u64>().is_ok() => whole.to_owned(),
        _ => number.to_owned(),
    };
    let part = |part: &str| {
        let (span, step) = part.split_once('/').map_or((part, None), |(span, step)| (span, Some(step)));
        let ends: Vec<String> = span.split("..").map(whole).collect();
        if step.is_none() && ends.len() == 2 && ends[0].parse::<u32>().ok() == ends[1].parse::<u32>().ok() {
            return Err(format!("{span} is not a range of seconds"));
        }
        Ok(ends.join("..") + &step.map_or_else(String::new, |step| format!("/{}", whole(step))))
    };
    let parts: Vec<String> = text.split(',').map(part).collect::<Result<_, _>>()?;
    check_field(&parts.join(","), "a second", &(0..=59))
}

/// Checks one calendar field, such as `*`, `1,3`, `1..5` or `0/15`.
fn check_field(text: &str, what: &str, range: &RangeInclusive<u32>) -> Result<(), Reason> {
    if text == "*" {
        return Ok(());
    }
    text.split(',').try_for_each(|part| {
        let (span, step) = part.split_once('/').map_or((part, None), |(span, step)| (span, Some(step)));
        if span == "*" {
            return Err(format!("{text:?} needs a number in place of *"));
        }
        let (from, to) = span.split_once("..").map_or((span, None), |(from, to)| (from, Some(to)));
        check_number(Some(from), what, range)?;
        check_number(to, what, range)?;
        let first = from.parse::<u32>().unwrap_or_default();
        match to.and_then(|to| to.parse::<u32>().ok()) {
            Some(last) if first > last => Err(format!("{span} runs backwards")),
            Some(_) => check_number(step, "a step", &(1..=*range.end())),
            None => check_number(step, "a step", &(1..=range.end() - first)),
        }
    })
}

/// Returns the largest number of days between two triggers of a valid calendar event, which is at least 1.
/// Returns `None` for an event that is limited to certain years.
pub(crate) fn longest_gap_days(event: &str) -> Option<u32> {
    let words = event.split_ascii_whitespace().filter(|word| !word.contains(':') && !is_time_zone(word));
    let (names, dates): (Vec<&str>, Vec<&str>) =
        words.partition(|word| word.starts_with(|c: char| c.is_ascii_alphabetic()));
    let weekdays = names.first().copied().unwrap_or("Mon..Sun");
    if let Some(at) = SHORTHANDS.iter().position(|name| name.eq_ignore_ascii_case(weekdays)) {
        return Some(SHORTHAND_DAYS[at]);
    }
    let pattern = dates.first().copied().unwrap_or("*-*");
    let (front, days) = pattern.rsplit_once(['-', '~'])?;
    let (year, months) = front.split_once('-').unwrap_or(("*", front));
    let is_from_end = pattern.contains('~');
    let triggers = |day: Date| {
        let number = if is_from_end { day.days_in_month() - day.day() + 1 } else { day.day() };
        year == "*"
            && has_value(days, number, is_from_end)
            && has_value(months, day.month(), false)
            && has_weekday(weekdays, day.weekday().to_monday_one_offset())
    };
    // Dates fall on the same weekdays again after 28 years.
    let all = (0..29 * 366_u32).zip(successors(Some(date(2028, 1, 1)), |day| day.tomorrow().ok()));
    let triggered: Vec<u32> = all.filter(|(_, day)| triggers(*day)).map(|(index, _)| index).collect();
    triggered.windows(2).map(|pair| pair[1] - pair[0]).max()
}

/// Returns true if a list such as `Mon,Wed..Fri` includes `weekday`, which is 1 for Monday.
fn has_weekday(list: &str, weekday: i8) -> bool {
    let number = |day: &str| {
        let is_named = |name: &str| day.get(..3).is_some_and(|start| name[..3].eq_ignore_ascii_case(start));
        (1..=7_i8).zip(DAYS.into_iter().cycle().skip(1)).find_map(|(at, name)| is_named(name).then_some(at))
    };
    list.split(',').any(|part| {
        let (from, to) = part.split_once("..").or_else(|| part.split_once('-')).unwrap_or((part, part));
        (number(from)..=number(to)).contains(&Some(weekday))
    })
}

/// Returns true if a field of a date, such as `1,15` or `1..20/5`, includes `value`.
fn has_value(field: &str, value: i8, is_from_end: bool) -> bool {
    let number = |text: &str| text.parse::<i8>().unwrap_or(1).max(1);
    let includes = |part: &str| {
        let (span, step) = part.split_once('/').unwrap_or((part, ""));
        let (first, last) = match span.split_once("..") {
            Some((first, last)) => (number(first), number(last)),
            None if step.is_empty() => (number(span), number(span)),
            None if is_from_end => (1, number(span)),
            None => (number(span), 31),
        };
        let start = if is_from_end { last } else { first };
        (first..=last).contains(&value) && (value - start) % number(step) == 0
    };
    field == "*" || field.split(',').any(includes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_longest_gap_of_an_event() {
        for (event, days) in [
            ("Sun 02:00 UTC", 7),
            ("Mon..Sat 02:00 Europe/Berlin", 2),
            ("wednesday,Fri-Sun", 3),
            ("*:0/15", 1),
            ("monthly", 31),
            ("*-*-01,15 02:00", 17),
            ("*-*-31", 61),
            ("*-1/3-01", 92),
            ("Sat *-*-1..7 18:00", 35),
            ("Mon *-*~07/1", 35),
            ("12-24", 366),
        ] {
            assert_eq!(longest_gap_days(event), Some(days), "{event}");
        }
        assert_eq!(longest_gap_days("2027-*-01"), None);
    }

    /// The cases match `systemd-analyze calendar` of systemd 252, except that systemd also accepts dates
    /// that never trigger, such as 30 February.
    #[test]
    fn validates_calendar_events() {
        let valid = "Sun 02:00|Mon..Sat 02:00|daily|weekly|*-*-* 02:00:00|Mon,Wed 10:00|02:00|*-*-01|\
             *:0/15|2026-12-24 18:00|12-24|*-02~01|Sat *-*-1..7 18:00:00|sunday 02:00|Sun|\
             Sun 02:00 UTC|Sun 02:00 Europe/Berlin|*-*-* *:00:00|02:00:30.5|Mon..Sun|Fri-Sun 02:00|\
             Mon,Wed..Fri|02:00 utc|*-*-1..31|2025..2027-01-01";
        for text in valid.split('|') {
            assert!(calendar(text).is_ok(), "{text}: {:?}", calendar(text));
        }
        let bad = "1s|Sun 99:99|0 2 * * *|Sun 2am|25:00|Son 02:00|13-01|*-02-30||02:60|\
             Sun 02:00 02:00|Mon.Sat 02:00|every day|02:00:|0/0:00|Sun..Mon 02:00|Sun-Mon|Fri..Mon|\
             *-*-31..1|*-*-* 10..8:00|02:00 Foo/Bar|02:00 XYZ|02:00 Europe/Berln|2020-01-01";
        for text in bad.split('|') {
            assert!(calendar(text).is_err(), "{text}");
        }
    }
}
