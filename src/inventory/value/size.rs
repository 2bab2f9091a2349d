//! Sizes in bytes, in the notations of Redis, PostgreSQL, Docker, systemd and Kubernetes.

use super::characters::quoted;
use super::invalid::{Confidence, InvalidValue};

const MIB: u64 = 1 << 20;

/// Splits `text` into its leading decimal number and the rest.
pub(crate) fn split_number(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len()))
}

/// Parses a size such as `512m`, `1.5 GB` or `1Gi`. Every unit is a power of 1024.
pub(crate) fn parse_bytes(text: &str) -> Option<u64> {
    let (number, unit) = split_number(text);
    let unit = unit.trim_start_matches(' ').to_ascii_lowercase();
    let prefix = unit.strip_suffix('b').unwrap_or(&unit);
    let prefix = prefix.strip_suffix('i').filter(|prefix| !prefix.is_empty()).unwrap_or(prefix);
    let power = ["", "k", "m", "g", "t"].iter().position(|known| *known == prefix)?;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    let scale = 10_u128.checked_pow(u32::try_from(fraction.len()).ok()?)?;
    u64::try_from(digits.checked_mul(1 << (10 * power))? / scale).ok()
}

/// Converts a size to the unit that the name of a key such as `memory_mib` ends with.
pub(crate) fn in_unit_of_key(key: &str, text: &str) -> Option<u64> {
    let (_, unit) =
        [("_mib", MIB), ("_gib", MIB << 10)].into_iter().find(|(suffix, _)| key.ends_with(*suffix))?;
    parse_bytes(text).filter(|bytes| bytes.is_multiple_of(unit)).map(|bytes| bytes / unit)
}

/// Formats `bytes` in the largest of `units` that divides it. The units are those for KiB, MiB and GiB.
pub(crate) fn format_bytes(bytes: u64, units: [&str; 3]) -> String {
    let unit = [10, 20, 30].into_iter().zip(units).rev().find(|(bits, _)| bytes.is_multiple_of(1 << bits));
    unit.map_or_else(|| bytes.to_string(), |(bits, unit)| format!("{}{unit}", bytes >> bits))
}

/// Returns the likely meaning of a size whose unit is missing or too small. `units` are those for MiB and GiB.
pub(crate) fn with_likely_unit(text: &str, [mib, gib]: [&str; 2]) -> String {
    let (number, _) = split_number(text.trim());
    let is_small = number.parse::<f64>().is_ok_and(|number| number < 32.0);
    format!("{number}{}", if is_small { gib } else { mib })
}

/// Parses a size, and returns it in Redis notation, such as `256mb`.
pub(crate) fn size(text: &str) -> Result<String, InvalidValue> {
    let unit = text.trim_start_matches(|c: char| c.is_ascii_digit()).to_ascii_lowercase();
    let is_redis_notation = ["", "b", "k", "kb", "m", "mb", "g", "gb"].contains(&unit.as_str());
    let format =
        |bytes| if is_redis_notation { text.to_owned() } else { format_bytes(bytes, ["kb", "mb", "gb"]) };
    parse_bytes(text).filter(|bytes| *bytes < 1 << 50).map(format).ok_or_else(|| {
        InvalidValue::new("HAC-E012", format!("is {}, which is not a size", quoted(text))).propose(
            Confidence::Example,
            "256mb",
            "write a number followed by kb, mb or gb, such as VALUE",
        )
    })
}

/// Like [`size`], but rejects a size that is too small to hold any data. Zero turns a limit off.
pub(crate) fn capacity(text: &str) -> Result<String, InvalidValue> {
    let size = size(text)?;
    match parse_bytes(&size) {
        Some(bytes @ 1..MIB) => {
            let message = format!("is {}, which is only {bytes} bytes", quoted(text));
            Err(InvalidValue::new("HAC-E400", message).guess(&with_likely_unit(text, ["mb", "gb"])))
        }
        _ => Ok(size),
    }
}

/// Converts a size such as `512mb` or `1g` to MiB. A number without a unit counts bytes.
pub(crate) fn mebibytes(size: &str) -> Option<u64> {
    parse_bytes(size).map(|bytes| bytes / MIB)
}

#[cfg(test)]
mod tests {
    use super::mebibytes;

    #[test]
    fn sizes_are_read_in_every_unit() {
        let read = ["1gb", "512MB", "2097152k", "1073741824"].map(mebibytes);
        assert_eq!(read, [1024, 512, 2048, 1024].map(Some));
        assert_eq!(["much", "1x", "-1g"].map(mebibytes), [None; 3]);
    }
}
