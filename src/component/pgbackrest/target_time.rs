//! Parses the recovery target times that users write, and formats times for output.

use std::str::FromStr;

use jiff::civil::{Date, DateTime, Time};
use jiff::fmt::temporal::Pieces;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{SpanFieldwise, Timestamp, ToSpan as _};

const FORMATS: &str = "write a time such as \"2026-12-20 09:08:43\", 2026-12-20T09:08:43+01:00 or \"10 minutes ago\"; \
                       for a restore point with this name, put name: before it";

/// The time zone abbreviations that are unambiguous, each with its UTC offset in hours.
const ABBREVIATIONS: [(&str, i8); 17] = [
    ("Z", 0),
    ("UTC", 0),
    ("GMT", 0),
    ("WET", 0),
    ("WEST", 1),
    ("CET", 1),
    ("CEST", 2),
    ("EET", 2),
    ("EEST", 3),
    ("JST", 9),
    ("AEST", 10),
    ("AEDT", 11),
    ("EST", -5),
    ("EDT", -4),
    ("MST", -7),
    ("MDT", -6),
    ("PDT", -7),
];

#[derive(Debug, Clone, PartialEq)]
pub enum TargetTime {
    /// A time relative to now, such as "10 minutes ago", stored as a negative duration.
    Relative(SpanFieldwise),
    Clock {
        day: Day,
        time: Time,
        zone: Zone,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Day {
    Date(Date),
    Today,
    Yesterday,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Zone {
    Cluster,
    Offset(Offset),
    /// A time zone given by its IANA name or its abbreviation.
    Named(String),
}

impl FromStr for TargetTime {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let lower = text.to_lowercase();
        if lower.ends_with(" ago") {
            return lower
                .parse()
                .map(|span| Self::Relative(SpanFieldwise(span)))
                .map_err(|_| FORMATS.to_owned());
        }
        let (first, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        let relative_day = match first.to_lowercase().as_str() {
            "today" => Some(Day::Today),
            "yesterday" => Some(Day::Yesterday),
            _ => None,
        };
        let dated = if relative_day.is_some() { format!("2000-01-01 {rest}") } else { text.to_owned() };
        let (iso, name) = split_zone_name(&dated);
        let pieces = Pieces::parse(&iso).map_err(|_| FORMATS.to_owned())?;
        let time = pieces.time().ok_or_else(|| format!("add the time of day, as in \"{first} 12:00:00\""))?;
        let annotated =
            pieces.to_time_zone().ok().flatten().and_then(|zone| zone.iana_name().map(str::to_owned));
        let zone = match (pieces.to_numeric_offset(), name.or(annotated)) {
            (Some(offset), _) => Zone::Offset(offset),
            (None, Some(name)) => Zone::Named(name),
            (None, None) => Zone::Cluster,
        };
        Ok(Self::Clock { day: relative_day.unwrap_or(Day::Date(pieces.date())), time, zone })
    }
}

/// Separates a trailing time zone name from `text`, and rewrites the rest as ISO 8601.
fn split_zone_name(text: &str) -> (String, Option<String>) {
    let mut words: Vec<&str> = text.split_whitespace().collect();
    let name = words.pop_if(|word| word.starts_with(char::is_alphabetic)).map(str::to_owned);
    let iso = match words.as_slice() {
        [date, time, offset @ ..] if time.starts_with(|c: char| c.is_ascii_digit()) => {
            let padding = if time.find(':') == Some(1) { "0" } else { "" };
            format!("{date}T{padding}{time}{}", offset.concat())
        }
        _ => words.concat(),
    };
    (iso, name)
}

impl TargetTime {
    /// Returns whether `text` looks like a time, even a malformed one, and so must not be treated
    /// as the name of a restore point.
    pub(super) fn is_meant_by(text: &str) -> bool {
        let lower = text.to_lowercase();
        let is_day = |day: &str| lower == day || lower.starts_with(&format!("{day} "));
        let is_numeric = text.starts_with(|c: char| c.is_ascii_digit()) && text.contains(['-', ':']);
        is_numeric || lower.ends_with(" ago") || is_day("today") || is_day("yesterday")
    }

    /// Converts the time to a timestamp. `zone` applies if the user gave no time zone.
    pub(crate) fn resolve(&self, zone: &TimeZone, now: Timestamp) -> Result<Timestamp, String> {
        let out_of_range = |error: jiff::Error| error.to_string();
        let (day, time, written) = match self {
            Self::Relative(span) => {
                let then = now.to_zoned_datetime(zone.clone()).checked_add(span.0).map_err(out_of_range)?;
                return Ok(then.timestamp());
            }
            Self::Clock { day, time, zone } => (day, time, zone),
        };
        let reference = if let Day::Date(date) = day { *date } else { zone.to_datetime(now).date() };
        let zone = written.resolve(zone, reference)?;
        let date = match day {
            Day::Date(date) => *date,
            Day::Today => zone.to_datetime(now).date(),
            Day::Yesterday => zone.to_datetime(now).date().yesterday().map_err(out_of_range)?,
        };
        let clock = DateTime::from_parts(date, *time);
        match zone.to_ambiguous_timestamp(clock).offset() {
            AmbiguousOffset::Unambiguous { offset } => offset.to_timestamp(clock).map_err(out_of_range),
            AmbiguousOffset::Fold { before, after } => Err(format!(
                "{clock} occurred twice because the clocks changed: write {clock}{before} or {clock}{after}"
            )),
            AmbiguousOffset::Gap { .. } => Err(format!("{clock} was skipped because the clocks changed")),
        }
    }
}

impl Zone {
    fn resolve(&self, cluster: &TimeZone, date: Date) -> Result<TimeZone, String> {
        let name = match self {
            Self::Cluster => return Ok(cluster.clone()),
            Self::Offset(offset) => return Ok(TimeZone::fixed(*offset)),
            Self::Named(name) => name,
        };
        // Try the abbreviations of the cluster's own time zone first. PostgreSQL's log uses them, and some
        // have a different meaning in other zones.
        let noon = Offset::UTC.to_timestamp(date.at(12, 0, 0, 0)).unwrap_or_default();
        let seasons =
            [0, -24, 24, -4380].into_iter().filter_map(|hours| noon.checked_add(hours.hours()).ok());
        let own = seasons.map(|time| cluster.to_offset_info(time)).find(|info| info.abbreviation() == name);
        let common = || ABBREVIATIONS.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        match own.map(|info| info.offset()).or_else(|| common().map(|(_, hours)| Offset::constant(*hours))) {
            Some(offset) => Ok(TimeZone::fixed(offset)),
            None => TimeZone::get(name).map_err(|_| {
                format!("unknown or ambiguous time zone {name:?}: write an offset, or a name such as Europe/Berlin")
            }),
        }
    }
}

/// Returns the zone of `cluster.timezone`, or UTC if the inventory sets none.
pub(crate) fn cluster_zone(name: Option<&str>) -> Result<TimeZone, String> {
    let missing = |name| format!("this machine has no data for the time zone {name}: install tzdata");
    name.map_or(Ok(TimeZone::UTC), |name| TimeZone::get(name).map_err(|_| missing(name)))
}

/// Formats a time as one shell word that `restore` accepts.
pub(crate) fn format_time(time: Timestamp, zone: &TimeZone) -> String {
    time.to_zoned_datetime(zone.clone()).strftime("%Y-%m-%dT%H:%M:%S%.f%:z").to_string()
}
