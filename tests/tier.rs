//! Keeps exhaustive tests short outside the full tier.

/// Returns all cases if `HACLUSTER_LAB=full`, and every `step`th case otherwise.
pub(crate) fn sample<T>(cases: impl IntoIterator<Item = T>, step: usize) -> Vec<T> {
    let is_full = std::env::var("HACLUSTER_LAB").is_ok_and(|tier| tier == "full");
    cases.into_iter().step_by(if is_full { 1 } else { step }).collect()
}
