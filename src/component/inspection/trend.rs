//! Extrapolates a gauge's history with a straight line.

use crate::report::time::DAY;

/// The periods to which a line is fitted. The short ones detect growth that began recently.
pub(super) const WINDOWS: [f64; 4] = [30.0 * DAY, 7.0 * DAY, DAY, 7200.0];
pub(super) const MIN_SAMPLES: usize = 7;
/// The share of the variance that the line must explain. A single step reaches at most 0.77.
const MIN_FIT: f64 = 0.85;
/// The furthest extrapolation, in multiples of the observed period.
const MAX_REACH: f64 = 20.0;

#[derive(Debug)]
pub(super) struct Trend {
    pub per_second: f64,
    pub observed_seconds: f64,
    pub seconds_left: f64,
}

impl Trend {
    /// Returns the steady growth that reaches `limit` first. `history` has times and values, oldest first.
    pub(super) fn towards(limit: f64, history: &[(f64, f64)]) -> Option<Self> {
        let &(now, value) = history.last()?;
        let fit = |window: f64| {
            let samples = &history[history.partition_point(|(time, _)| *time < now - window)..];
            let per_second = steady_slope(samples)?;
            let (observed_seconds, seconds_left) =
                (now - samples[0].0, (limit - value).max(0.0) / per_second);
            (seconds_left <= MAX_REACH * observed_seconds).then_some(Self {
                per_second,
                observed_seconds,
                seconds_left,
            })
        };
        WINDOWS
            .into_iter()
            .filter_map(fit)
            .min_by(|one, other| one.seconds_left.total_cmp(&other.seconds_left))
    }
}

/// Returns the slope of the least-squares line, if the samples rise along that line.
fn steady_slope(samples: &[(f64, f64)]) -> Option<f64> {
    let count = f64::from(u32::try_from(samples.len()).ok()?);
    let mean =
        |term: &dyn Fn(f64, f64) -> f64| samples.iter().map(|(x, y)| term(*x, *y)).sum::<f64>() / count;
    let (time, value) = (mean(&|x, _| x), mean(&|_, y| y));
    let covariance = mean(&|x, y| (x - time) * (y - value));
    let slope = covariance / mean(&|x, _| (x - time).powi(2));
    let fit = slope * covariance / mean(&|_, y| (y - value).powi(2));
    (samples.len() >= MIN_SAMPLES && slope > 0.0 && fit >= MIN_FIT).then_some(slope)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hours_left(hours: u32, value: impl Fn(u32) -> u32) -> Option<f64> {
        let history: Vec<_> =
            (0..=hours).map(|hour| (f64::from(hour * 3600), f64::from(value(hour)))).collect();
        Trend::towards(1000.0, &history).map(|trend| (trend.seconds_left / 3600.0).round())
    }

    #[test]
    fn steady_growth_is_extrapolated_also_after_a_flat_month() {
        assert_eq!(hours_left(20, |hour| hour * 10), Some(80.0));
        assert_eq!(hours_left(700, |hour| hour.saturating_sub(670) * 10), Some(70.0));
    }

    #[test]
    fn weak_evidence_is_not_extrapolated() {
        assert_eq!(hours_left(5, |hour| hour * 100), None, "few samples");
        assert_eq!(hours_left(20, |hour| hour), None, "too far ahead");
        assert_eq!(hours_left(7, |hour| hour / 4 * 800), None, "one step");
        assert_eq!(hours_left(99, |hour| hour % 8 * 100), None, "a cycle");
        assert_eq!(hours_left(20, |_| 500), None);
    }
}
