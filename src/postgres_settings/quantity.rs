//! Parses and formats numbers with PostgreSQL units, such as `4MB`, `1.5 GB` and `30s`.

/// A number and its unit, which may be empty.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Quantity<'t> {
    number: f64,
    unit: &'t str,
}

/// The memory units with their sizes in bytes, from PostgreSQL's `guc.c`. Unit names are
/// case-sensitive.
const MEMORY: &[(&str, f64)] =
    &[("B", 1.0), ("kB", KB), ("MB", KB * KB), ("GB", KB * KB * KB), ("TB", KB * KB * KB * KB)];
/// The time units with their sizes in milliseconds, from the same source.
const TIME: &[(&str, f64)] =
    &[("us", 0.001), ("ms", 1.0), ("s", 1000.0), ("min", 60_000.0), ("h", 3_600_000.0), ("d", 86_400_000.0)];
const KB: f64 = 1024.0;

/// Parses a file mode written as a zero and three octal digits, such as `0777`.
pub(super) fn mode(text: &str) -> Option<f64> {
    let octal = text.strip_prefix('0').filter(|digits| digits.len() == 3)?;
    u16::from_str_radix(octal, 8).ok().map(f64::from)
}

/// Parses a decimal number. PostgreSQL also accepts `0x10` and `010`, but those forms are rejected
/// because Patroni interprets them differently.
pub(super) fn number(text: &str) -> Option<f64> {
    let digits = text.trim_start_matches(['-', '+']);
    let zeros = digits.len() > 1 && digits.starts_with('0') && digits.as_bytes()[1].is_ascii_digit();
    let plain = digits.starts_with(|c: char| c.is_ascii_digit() || c == '.');
    text.parse().ok().filter(|number: &f64| plain && !zeros && number.is_finite())
}

/// Returns the units that are compatible with the unit `base`, with their sizes. The block unit
/// `8kB` counts as a memory unit.
fn table(base: &str) -> &'static [(&'static str, f64)] {
    [MEMORY, TIME]
        .into_iter()
        .find(|table| base == "8kB" || table.iter().any(|(unit, _)| *unit == base))
        .unwrap_or_default()
}

fn size(unit: &str) -> Option<f64> {
    if unit == "8kB" {
        return Some(8.0 * KB);
    }
    table(unit).iter().find(|(known, _)| *known == unit).map(|(_, size)| *size)
}

impl<'t> Quantity<'t> {
    pub(super) fn parse(text: &'t str) -> Option<Self> {
        let text = text.trim();
        let letter = |(at, c): &(usize, char)| {
            let exponent = ['e', 'E'].contains(c)
                && text[at + 1..].starts_with(|c: char| c.is_ascii_digit() || c == '-' || c == '+');
            c.is_ascii_alphabetic() && !exponent
        };
        let end = text.char_indices().find(letter).map_or(text.len(), |(at, _)| at);
        let (digits, unit) = text.split_at(end);
        number(digits.trim_end()).map(|number| Self { number, unit })
    }

    /// Converts the quantity to the unit `base`. A number without a unit is already in that unit.
    pub(super) fn in_unit(self, base: &str) -> Option<f64> {
        if self.unit.is_empty() {
            return Some(self.number);
        }
        let (_, own) = table(base).iter().find(|(unit, _)| *unit == self.unit)?;
        Some(self.number * own / size(base)?)
    }

    /// Rewrites an informal unit, as in `64mb`, `2G` or `5 sec`, to the spelling that PostgreSQL
    /// accepts.
    pub(super) fn respelled(text: &str, base: &str) -> Option<String> {
        let Quantity { number, unit } = Quantity::parse(text)?;
        let (own, table) = (unit.to_lowercase(), table(base));
        let alike = |known: &&(&str, f64)| known.0.to_lowercase() == own;
        // Accept abbreviations: "k" means kilobytes, and "m" means minutes, not milliseconds.
        let begins = |known: &&(&str, f64)| {
            let known = known.0.to_lowercase();
            (known.starts_with(&own) || own.starts_with(&known)) && known != "ms"
        };
        let found = table.iter().find(alike).or_else(|| table.iter().rev().find(begins))?;
        (!own.is_empty()).then(|| format!("{number}{}", found.0))
    }

    /// Formats an amount of the unit `base` readably. If the exact form has six or more digits, the
    /// amount is rounded down to a larger unit.
    pub(super) fn about(written: &str, base: &str) -> String {
        let exact = Self::spell(written, base);
        let digits = exact.chars().filter(char::is_ascii_digit).count();
        let largest = || {
            let all = number(written)? * size(base)?;
            let unit = table(base).iter().rev().find(|(_, size)| all >= 2.0 * size)?;
            Some(format!("{}{}", (all / unit.1).floor(), unit.0))
        };
        if digits < 6 { exact } else { largest().unwrap_or(exact) }
    }

    pub(super) fn units(base: &str) -> Vec<&'static str> {
        table(base).iter().map(|(unit, _)| *unit).collect()
    }

    /// Formats an amount of the unit `base` in the largest unit that gives a whole number.
    pub(super) fn spell(written: &str, base: &str) -> String {
        let largest = || {
            let all = number(written).filter(|number| *number > 0.0)? * size(base)?;
            let whole = table(base).iter().rev().find(|(_, size)| all >= *size && all % size == 0.0)?;
            Some(format!("{}{}", all / whole.1, whole.0))
        };
        largest().unwrap_or_else(|| written.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_units() {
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
            (Quantity::spell("4096", "kB"), Quantity::spell("16384", "8kB")),
            ("4MB".into(), "128MB".into())
        );
        assert_eq!(
            [mode("0777"), mode("0000"), mode("0778"), mode("777")],
            [Some(511.0), Some(0.0), None, None]
        );
        assert_eq!((Quantity::spell("300", "s"), Quantity::spell("-1", "ms")), ("5min".into(), "-1".into()));
    }
}
