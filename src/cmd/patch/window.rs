//! The weekly period in which an unattended run may start work on a node.

use std::fmt;
use std::str::FromStr;

use jiff::Timestamp;
use jiff::tz::TimeZone;

const DAYS: [&str; 7] = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];
const DAY_MINUTES: usize = 24 * 60;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Window {
    /// The days since Sunday, as in a crontab.
    day: usize,
    /// The minutes since midnight. An earlier end is on the next day.
    start: usize,
    end: usize,
}

impl Window {
    pub(super) fn is_open(self) -> bool {
        let now = Timestamp::now().to_zoned_datetime(TimeZone::system()).strftime("%w %H:%M").to_string();
        now.split_once(' ')
            .and_then(|(day, time)| day.parse().ok().zip(minutes(time)))
            .is_some_and(|(day, minute)| self.contains(day, minute))
    }

    fn contains(self, day: usize, minute: usize) -> bool {
        let elapsed =
            ((day + 7 - self.day) * DAY_MINUTES + minute + 7 * DAY_MINUTES - self.start) % (7 * DAY_MINUTES);
        elapsed < (self.end + DAY_MINUTES - self.start) % DAY_MINUTES
    }

    /// Returns the start as a systemd calendar event.
    pub(super) fn calendar_event(self) -> String {
        format!("{:.3} {:02}:{:02}", DAYS[self.day], self.start / 60, self.start % 60)
    }

    pub(super) fn cron_fields(self) -> String {
        format!("{} {} * * {}", self.start % 60, self.start / 60, self.day)
    }
}

fn minutes(text: &str) -> Option<usize> {
    let (hour, minute) = text.trim().split_once(':')?;
    let (hour, minute): (usize, usize) = (hour.parse().ok()?, minute.parse().ok()?);
    (hour < 24 && minute < 60).then(|| hour * 60 + minute)
}

impl FromStr for Window {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = || {
            let (day, hours) = text.trim().split_once(' ')?;
            let day = DAYS
                .iter()
                .position(|name| [*name, &name[..3]].iter().any(|name| name.eq_ignore_ascii_case(day)))?;
            let (start, end) = hours.split_once(['-', '–'])?;
            Some(Self { day, start: minutes(start)?, end: minutes(end)? })
                .filter(|window| window.start != window.end)
        };
        parse().ok_or("write a day, a start and an end, such as \"Sun 03:00-06:00\"")
    }
}

impl fmt::Display for Window {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:02}:{:02}", self.calendar_event(), self.end / 60, self.end % 60)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_can_span_the_end_of_the_week() {
        let window: Window = "saturday 23:30-1:00".parse().unwrap();
        assert_eq!(
            (window.to_string(), window.cron_fields()),
            ("Sat 23:30-01:00".into(), "30 23 * * 6".into())
        );
        let times = [(6, 1409), (6, 1410), (0, 59), (0, 60), (5, 1420), (6, 30)];
        assert_eq!(
            times.map(|(day, minute)| window.contains(day, minute)),
            [false, true, true, false, false, false]
        );
        for text in ["", "Sun", "Sun 03:00", "Sun 03:00-03:00", "Sun 24:00-01:00", "daily 03:00-04:00"] {
            assert!(text.parse::<Window>().is_err(), "{text}");
        }
    }
}
