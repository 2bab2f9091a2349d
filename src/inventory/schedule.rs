//! Owns the two ways to write a schedule: systemd's calendar and cron's five fields.
//! Must not know what happens then.

use std::ops::RangeInclusive;

use super::characters::quoted;
use super::time_zone::time_zones;
use super::wrong::Wrong;

const DAYS: [&str; 7] = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];
const MONTHS: [&str; 12] =
    ["JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"];
/// systemd.time(7), "Calendar events".
const SHORT: [&str; 9] =
    ["minutely", "hourly", "daily", "weekly", "monthly", "quarterly", "semiannually", "yearly", "annually"];

/// Of this program: nothing is due before it.
const THIS_YEAR: u32 = 2026;

type Fault = String;

/// `Sun 02:00`, `Mon..Fri *-*-* 02:00:00`: as systemd writes a calendar.
pub(super) fn calendar(text: &str) -> Result<(), Wrong> {
    calendar_fault(text).map_err(|fault| {
        let wrong = Wrong::new("HAC-E018", format!("is {}, no calendar of systemd: {fault}", quoted(text)));
        wrong.help("write for example \"Sun 02:00\"; `systemd-analyze calendar` shows when one is due")
    })
}

fn calendar_fault(text: &str) -> Result<(), Fault> {
    if SHORT.contains(&text) {
        return Ok(());
    }
    if cron_fault(text).is_ok() {
        return Err("this is cron's form".to_owned());
    }
    let mut words: Vec<&str> = text.split_ascii_whitespace().collect();
    let last = words.last().copied().filter(|_| words.len() > 1).unwrap_or_default();
    if zone(last) {
        words.pop();
    } else if last.contains('/') && last.starts_with(|c: char| c.is_ascii_alphabetic()) {
        return Err(format!("{last:?} is no time zone"));
    }
    let mut rest = words.as_slice();
    if let [first, more @ ..] = rest
        && first.starts_with(|c: char| c.is_ascii_alphabetic())
    {
        weekdays(first)?;
        rest = more;
    }
    match rest {
        [] if words.is_empty() => Err("it is empty".to_owned()),
        [] => Ok(()),
        [time] if time.contains(':') => clock(time),
        [day] => date(day),
        [day, time] => date(day).and_then(|()| clock(time)),
        _ => Err("it has more than weekdays, a date and a time".to_owned()),
    }
}

/// `UTC`, `Europe/Berlin`, `CET`.
fn zone(word: &str) -> bool {
    word.eq_ignore_ascii_case("UTC") || time_zones().any(|zone| zone == word)
}

fn weekdays(text: &str) -> Result<(), Fault> {
    let place = |day: &str| -> Result<usize, Fault> {
        let known = |name: &&str| name.eq_ignore_ascii_case(day) || name[..3].eq_ignore_ascii_case(day);
        // For systemd a week ends with Sunday.
        let at = DAYS.iter().position(known).ok_or(format!("{day:?} is no weekday"))?;
        Ok(if at == 0 { DAYS.len() } else { at })
    };
    text.split(',').try_for_each(|part| {
        let (from, to) = part.split_once("..").or_else(|| part.split_once('-')).unwrap_or((part, part));
        let (first, last) = (place(from)?, place(to)?);
        if first <= last { Ok(()) } else { Err(format!("{part} runs backwards: a week is Mon..Sun")) }
    })
}

/// `2026-12-24`, `*-*-01`, `12-24`, `*-02~01`: the tilde counts from the month's end.
fn date(text: &str) -> Result<(), Fault> {
    let (front, day) = text.rsplit_once(['-', '~']).ok_or(format!("{text:?} is no date and no time"))?;
    let (year, month) = front.rsplit_once('-').map_or((None, front), |(year, month)| (Some(year), month));
    year.map_or(Ok(()), |year| field(year, "a year", &(1970..=2199)))?;
    let last = year.and_then(|year| year.split([',', '.', '/']).filter_map(|year| year.parse().ok()).max());
    if last.is_some_and(|last: u32| last < THIS_YEAR) {
        return Err(format!("{text} is over, so it is never due"));
    }
    field(month, "a month", &(1..=12))?;
    field(day, "a day", &(1..=31))?;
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

fn clock(text: &str) -> Result<(), Fault> {
    let parts: Vec<&str> = text.split(':').collect();
    let (hour, minute, second) = match parts[..] {
        [hour, minute] => (hour, minute, "0"),
        [hour, minute, second] => (hour, minute, second),
        _ => return Err(format!("{text:?} is no time, hours:minutes")),
    };
    field(hour, "an hour", &(0..=23))?;
    field(minute, "a minute", &(0..=59))?;
    field(second.split_once('.').map_or(second, |(whole, _)| whole), "a second", &(0..=59))
}

/// `*`, `*/2`, `1,3`, `1..5`, `0/15`.
fn field(text: &str, what: &str, range: &RangeInclusive<u32>) -> Result<(), Fault> {
    text.split(',').try_for_each(|part| {
        let (span, step) = part.split_once('/').map_or((part, None), |(span, step)| (span, Some(step)));
        number_or(step, "a step", &(1..=*range.end()))?;
        if span == "*" {
            return Ok(());
        }
        let (from, to) = span.split_once("..").map_or((span, None), |(from, to)| (from, Some(to)));
        number_or(Some(from), what, range)?;
        number_or(to, what, range)?;
        match to.map(|to| (from.parse::<u32>(), to.parse::<u32>())) {
            Some((Ok(first), Ok(last))) if first > last => Err(format!("{span} runs backwards")),
            _ => Ok(()),
        }
    })
}

fn number_or(text: Option<&str>, what: &str, range: &RangeInclusive<u32>) -> Result<(), Fault> {
    let Some(text) = text else { return Ok(()) };
    let digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if digits && text.parse().is_ok_and(|number| range.contains(&number)) {
        return Ok(());
    }
    Err(format!("{text:?} is not {what} from {} to {}", range.start(), range.end()))
}

/// `0 * * * *`: as cron writes it; K3s also takes `@daily` and `@every 6h`.
pub(super) fn cron(text: &str) -> Result<(), Wrong> {
    cron_fault(text).map_err(|fault| {
        let wrong = Wrong::new("HAC-E018", format!("is {}, no schedule of cron: {fault}", quoted(text)));
        wrong.help("write minute, hour, day, month and weekday, such as \"0 * * * *\" for every hour")
    })
}

fn cron_fault(text: &str) -> Result<(), Fault> {
    if ["@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly"].contains(&text) {
        return Ok(());
    }
    if let Some(every) = text.strip_prefix("@every ") {
        let split = every.find(|c: char| !c.is_ascii_digit()).unwrap_or(0);
        let fine = split > 0 && matches!(&every[split..], "s" | "m" | "h") && every[..split] != *"0";
        return if fine { Ok(()) } else { Err(format!("{every:?} is no length of time")) };
    }
    let fields: Vec<&str> = text.split_ascii_whitespace().collect();
    let [minute, hour, day, month, weekday] = fields[..] else {
        return Err(format!("it has {} fields, not five", fields.len()));
    };
    let days: Vec<String> = DAYS.iter().map(|day| day[..3].to_uppercase()).collect();
    let days: Vec<&str> = days.iter().map(String::as_str).collect();
    cron_field(minute, "a minute", &(0..=59), &[])?;
    cron_field(hour, "an hour", &(0..=23), &[])?;
    cron_field(day, "a day", &(1..=31), &[])?;
    cron_field(month, "a month", &(1..=12), &MONTHS)?;
    cron_field(weekday, "a weekday", &(0..=6), &days)
}

fn cron_field(text: &str, what: &str, range: &RangeInclusive<u32>, names: &[&str]) -> Result<(), Fault> {
    let known = |word: &str| names.contains(&&*word.to_uppercase());
    text.split(',').try_for_each(|part| {
        let (span, step) = part.split_once('/').map_or((part, None), |(span, step)| (span, Some(step)));
        number_or(step, "a step", &(1..=*range.end()))?;
        if span == "*" || span == "?" {
            return Ok(());
        }
        let mut ends = span.splitn(2, '-').filter(|end| !known(end));
        ends.try_for_each(|end| number_or(Some(end), what, range))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What `systemd-analyze calendar` of systemd 252 takes, and what it refuses; it takes
    /// 30 February too, which is never due.
    #[test]
    fn calendars() {
        let fine = "Sun 02:00|Mon..Sat 02:00|daily|weekly|*-*-* 02:00:00|Mon,Wed 10:00|02:00|*-*-01|\
             *:0/15|2026-12-24 18:00|12-24|*-02~01|Sat *-*-1..7 18:00:00|sunday 02:00|Sun|\
             Sun 02:00 UTC|Sun 02:00 Europe/Berlin|*-*-* *:00:00|02:00:30.5|Mon..Sun|Fri-Sun 02:00|\
             Mon,Wed..Fri|02:00 utc|*-*-1..31|2025..2027-01-01";
        for text in fine.split('|') {
            assert!(calendar(text).is_ok(), "{text}: {:?}", calendar(text));
        }
        let bad = "1s|Sun 99:99|0 2 * * *|Sun 2am|25:00|Son 02:00|13-01|*-02-30||02:60|\
             Sun 02:00 02:00|Mon.Sat 02:00|every day|02:00:|0/0:00|Sun..Mon 02:00|Sun-Mon|Fri..Mon|\
             *-*-31..1|*-*-* 10..8:00|02:00 Foo/Bar|02:00 XYZ|02:00 Europe/Berln|2020-01-01";
        for text in bad.split('|') {
            assert!(calendar(text).is_err(), "{text}");
        }
    }

    #[test]
    fn crons() {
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
