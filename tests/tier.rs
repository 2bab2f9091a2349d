//! Keeps exhaustive tests short outside the full tier.

use crate::seed::seed;

/// Returns all cases in the full and soak tiers. Otherwise returns every `step`th case, from an offset that
/// depends on the commit.
pub(crate) fn sample<T>(cases: impl IntoIterator<Item = T>, step: usize) -> Vec<T> {
    let cases: Vec<T> = cases.into_iter().collect();
    if std::env::var("HACLUSTER_LAB").is_ok_and(|tier| tier == "full" || tier == "soak") {
        return cases;
    }
    let offset = usize::try_from(seed()).unwrap() % step.min(cases.len()).max(1);
    cases.into_iter().skip(offset).step_by(step).collect()
}
