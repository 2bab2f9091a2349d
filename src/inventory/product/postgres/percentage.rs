//! Parameter values that are a percentage of a node's memory, such as `"25%"`.

/// The parameters that accept a percentage.
pub(crate) const MEMORY_PARAMETERS: [&str; 7] = [
    "shared_buffers",
    "effective_cache_size",
    "work_mem",
    "maintenance_work_mem",
    "autovacuum_work_mem",
    "logical_decoding_work_mem",
    "temp_buffers",
];

/// Returns whether the value of the parameter `name` is written as a percentage, valid or not.
pub(crate) fn is_percentage(name: &str, value: &str) -> bool {
    MEMORY_PARAMETERS.contains(&name) && value.ends_with('%')
}

/// Returns the part of `total` that `percentage` denotes, or `None` unless it is above 0% and at most 100%.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the range is checked")]
pub(crate) fn percentage_of(percentage: &str, total: u64) -> Option<u64> {
    let percent: f64 = percentage.strip_suffix('%')?.parse().ok()?;
    (percent > 0.0 && percent <= 100.0)
        .then(|| total.saturating_mul((percent * 1000.0).round() as u64) / 100_000)
}
