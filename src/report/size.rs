//! Formats byte counts for display.

/// Formats a byte count with a binary unit, such as `0 B` or `16.0 MiB`.
pub(crate) fn format_bytes(count: u64) -> String {
    const UNITS: [&str; 5] = ["B", "KiB", "MiB", "GiB", "TiB"];
    let mut tenths = u128::from(count) * 10;
    let mut unit = 0;
    while tenths >= 10_240 && unit + 1 < UNITS.len() {
        tenths /= 1024;
        unit += 1;
    }
    if unit == 0 { format!("{count} B") } else { format!("{}.{} {}", tenths / 10, tenths % 10, UNITS[unit]) }
}

#[cfg(test)]
mod tests {
    #[test]
    fn sizes_have_one_decimal_place() {
        assert_eq!(
            [0, 1023, 1536, 16 << 20].map(super::format_bytes),
            ["0 B", "1023 B", "1.5 KiB", "16.0 MiB"]
        );
    }
}
