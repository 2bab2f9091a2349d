//! Parses and formats numbers with PostgreSQL units, such as `4MB`, `1.5 GB` and `30s`.

/// A number and its unit, which may be empty.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Quantity<'t> {
    number: f64,
    unit: &'t str,
}

/// The memory units with their sizes in bytes, from PostgreSQL's `guc.c`. Unit names are
/// case-sensitive.
const MEMORY_UNITS: &[(&str, f64)] =
    &[("B", 1.0), ("kB", KB), ("MB", KB * KB), ("GB", KB * KB * KB), ("TB", KB * KB * KB * KB)];
/// The time units with their sizes in milliseconds, from PostgreSQL's `guc.c`.
const TIME_UNITS: &[(&str, f64)] =
    &[("us", 0.001), ("ms", 1.0), ("s", 1000.0), ("min", 60_000.0), ("h", 3_600_000.0), ("d", 86_400_000.0)];
const KB: f64 = 1024.0;

/// Parses a file mode written as a zero and three octal digits, such as `0777`.
pub(super) fn parse_file_mode(text: &str) -> Option<f64> {
    let octal = text.strip_prefix('0').filter(|digits| digits.len() == 3)?;
    u16::from_str_radix(octal, 8).ok().map(f64::from)
}

/// Parses a decimal number. PostgreSQL also accepts `0x10` and `010`, but those forms are rejected
/// because Patroni interprets them differently.
pub(super) fn parse_decimal(text: &str) -> Option<f64> {
    let digits = text.trim_start_matches(['-', '+']);
    let has_leading_zero =
        digits.len() > 1 && digits.starts_with('0') && digits.as_bytes()[1].is_ascii_digit();
    let starts_as_number = digits.starts_with(|c: char| c.is_ascii_digit() || c == '.');
    text.parse().ok().filter(|number: &f64| starts_as_number && !has_leading_zero && number.is_finite())
}

/// Returns the units that are compatible with the unit `base`, with their sizes. The block unit
/// `8kB` counts as a memory unit.
fn compatible_units(base: &str) -> &'static [(&'static str, f64)] {
    [MEMORY_UNITS, TIME_UNITS]
        .into_iter()
        .find(|table| base == "8kB" || table.iter().any(|(unit, _)| *unit == base))
        .unwrap_or_default()
}

fn unit_size(unit: &str) -> Option<f64> {
    if unit == "8kB" {
        return Some(8.0 * KB);
    }
    compatible_units(unit).iter().find(|(known, _)| *known == unit).map(|(_, size)| *size)
}

impl<'t> Quantity<'t> {
    pub(super) fn parse(text: &'t str) -> Option<Self> {
        let text = text.trim();
        let starts_unit = |(at, c): &(usize, char)| {
            let exponent = ['e', 'E'].contains(c)
                && text[at + 1..].starts_with(|c: char| c.is_ascii_digit() || c == '-' || c == '+');
            c.is_ascii_alphabetic() && !exponent
        };
        let end = text.char_indices().find(starts_unit).map_or(text.len(), |(at, _)| at);
        let (digits, unit) = text.split_at(end);
        parse_decimal(digits.trim_end()).map(|number| Self { number, unit })
    }

    /// Converts the quantity to the unit `base`. A number without a unit is already in that unit.
    pub(super) fn in_unit(self, base: &str) -> Option<f64> {
        if self.unit.is_empty() {
            return Some(self.number);
        }
        let (_, factor) = compatible_units(base).iter().find(|(unit, _)| *unit == self.unit)?;
        Some(self.number * factor / unit_size(base)?)
    }

    /// Rewrites an informal unit, as in `64mb`, `2G` or `5 sec`, to the spelling that PostgreSQL
    /// accepts.
    pub(super) fn correct_unit(text: &str, base: &str) -> Option<String> {
        let Quantity { number, unit } = Quantity::parse(text)?;
        let (typed, table) = (unit.to_lowercase(), compatible_units(base));
        let is_same_unit = |known: &&(&str, f64)| known.0.to_lowercase() == typed;
        // Accept abbreviations: "k" means kilobytes, and "m" means minutes, not milliseconds.
        let shares_prefix = |known: &&(&str, f64)| {
            let known = known.0.to_lowercase();
            (known.starts_with(&typed) || typed.starts_with(&known)) && known != "ms"
        };
        let found = table.iter().find(is_same_unit).or_else(|| table.iter().rev().find(shares_prefix))?;
        (!typed.is_empty()).then(|| format!("{number}{}", found.0))
    }

    /// Formats an amount of the unit `base` readably. If the exact form has six or more digits, the
    /// amount is rounded down to a larger unit.
    pub(super) fn format_rounded(written: &str, base: &str) -> String {
        let exact = Self::format_exact(written, base);
        let digits = exact.chars().filter(char::is_ascii_digit).count();
        let largest = || {
            let all = parse_decimal(written)? * unit_size(base)?;
            let unit = compatible_units(base).iter().rev().find(|(_, size)| all >= 2.0 * size)?;
            Some(format!("{}{}", (all / unit.1).floor(), unit.0))
        };
        if digits < 6 { exact } else { largest().unwrap_or(exact) }
    }

    pub(super) fn unit_names(base: &str) -> Vec<&'static str> {
        compatible_units(base).iter().map(|(unit, _)| *unit).collect()
    }

    /// Formats an amount of the unit `base` in the largest unit that gives a whole number.
    pub(super) fn format_exact(written: &str, base: &str) -> String {
        let largest = || {
            let all = parse_decimal(written).filter(|number| *number > 0.0)? * unit_size(base)?;
            let whole =
                compatible_units(base).iter().rev().find(|(_, size)| all >= *size && all % size == 0.0)?;
            Some(format!("{}{}", all / whole.1, whole.0))
        };
        largest().unwrap_or_else(|| written.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_and_formats_numbers_with_units() {
        let in_kb = |text| Quantity::parse(text).and_then(|quantity| quantity.in_unit("kB"));
        let cases = [
            ("4MB", Some(4096.0)),
            (" 1.5 MB ", Some(1536.0)),
            ("64", Some(64.0)),
            ("1e3", Some(1000.0)),
            ("512B", Some(0.5)),
            ("-1", Some(-1.0)),
            ("4mb", None),
            ("4 s", None),
            ("0x10", None),
            ("010", None),
            ("lots", None),
            ("", None),
            ("4MB4", None),
            ("infinity", None),
        ];
        for (text, expected) in cases {
            assert_eq!(in_kb(text), expected, "{text:?}");
        }
        assert_eq!(Quantity::parse("1GB").unwrap().in_unit("8kB"), Some(131_072.0));
        assert_eq!(
            (Quantity::format_exact("4096", "kB"), Quantity::format_exact("16384", "8kB")),
            ("4MB".into(), "128MB".into())
        );
        assert_eq!(
            [
                parse_file_mode("0777"),
                parse_file_mode("0000"),
                parse_file_mode("0778"),
                parse_file_mode("777")
            ],
            [Some(511.0), Some(0.0), None, None]
        );
        assert_eq!(
            (Quantity::format_exact("300", "s"), Quantity::format_exact("-1", "ms")),
            ("5min".into(), "-1".into())
        );
    }
}
