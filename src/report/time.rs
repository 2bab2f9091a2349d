//! Converts and formats Unix times and periods that are measured in fractional seconds.

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

pub(crate) const DAY: f64 = 86400.0;

pub(crate) fn unix_time(time: Timestamp) -> f64 {
    time.as_duration().as_secs_f64()
}

pub(crate) fn unix_now() -> f64 {
    unix_time(Timestamp::now())
}

pub(crate) fn format_unix_time(time: f64, zone: &TimeZone, format: &str) -> String {
    let time = SignedDuration::try_from_secs_f64(time).and_then(Timestamp::from_duration);
    time.unwrap_or_default().to_zoned_datetime(zone.clone()).strftime(format).to_string()
}

pub(crate) fn format_span(seconds: f64) -> String {
    match seconds {
        ..300.0 => format!("{seconds:.1} s"),
        300.0..7200.0 => format!("{:.0} min", seconds / 60.0),
        7200.0..172_800.0 => format!("{:.0} h", seconds / 3600.0),
        _ => format!("{:.0} days", seconds / DAY),
    }
}
