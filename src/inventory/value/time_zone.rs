//! Validation of time zones against the list that all supported operating systems provide.

use super::characters::{only, quoted};
use super::invalid::{Confidence, InvalidValue};
use crate::inventory::suggest::nearest;

pub(crate) fn time_zones() -> impl Iterator<Item = &'static str> + Clone {
    include_str!("time_zones.txt").lines().filter(|line| !line.starts_with('#'))
}

pub(crate) fn time_zone(text: &str) -> Result<(), InvalidValue> {
    // A space gets past this check, because "New York" has a suggestion.
    only(text, |c| c.is_ascii_alphanumeric() || "-_+/ ".contains(c), "letters, digits and - _ + /")?;
    if time_zones().any(|zone| zone == text) {
        return Ok(());
    }
    let invalid = |why: &str| InvalidValue::new("HAC-E017", format!("is {}, {why}", quoted(text)));
    Err(match (renamed(text), suggest_zone(&text.replace(' ', "_"))) {
        (Some(zone), _) => invalid("an obsolete time zone name").propose(
            Confidence::Exact,
            zone,
            "write VALUE, the current name",
        ),
        (None, Some(zone)) => {
            invalid("an unknown time zone").propose(Confidence::Guess, zone, "did you mean VALUE?")
        }
        (None, None) => invalid("an unknown time zone").propose(
            Confidence::Example,
            "Europe/Berlin",
            "write a zone such as VALUE; `timedatectl list-timezones` lists all zones",
        ),
    })
}

/// Returns the current name of a renamed zone, such as `Europe/Kyiv` for `Europe/Kiev`.
pub(crate) fn renamed(text: &str) -> Option<&'static str> {
    let links = include_str!("time_zone_links.txt").lines().filter_map(|line| line.split_once(' '));
    links.filter(|(old, _)| *old != "#").find(|(old, _)| old.eq_ignore_ascii_case(text)).map(|(_, zone)| zone)
}

/// Suggests the zone for a city name or a misspelled zone.
pub(crate) fn suggest_zone(text: &str) -> Option<&'static str> {
    let city = |zone: &&str| zone.rsplit('/').next().is_some_and(|city| city.eq_ignore_ascii_case(text));
    time_zones().find(city).or_else(|| nearest(text, time_zones()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn obsolete_names_map_to_valid_zones() {
        let new = ["Europe/Kiev", "Asia/Calcutta", "us/eastern", "Europe/Berlin", "#"].map(renamed);
        assert_eq!(new, [Some("Europe/Kyiv"), Some("Asia/Kolkata"), Some("America/New_York"), None, None]);
        let links = include_str!("time_zone_links.txt").lines().filter(|line| !line.starts_with('#'));
        for (old, zone) in links.filter_map(|line| line.split_once(' ')) {
            assert!(time_zone(zone).is_ok() && time_zone(old).is_err(), "{old}");
        }
    }
}
