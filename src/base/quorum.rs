//! Majority quorum arithmetic.

/// Returns the smallest number of votes out of `all` that forms a quorum.
pub fn majority(all: usize) -> usize {
    all / 2 + 1
}

/// Returns how many more votes can be lost without losing quorum. The result is negative if quorum
/// is already lost.
pub fn margin(alive: usize, all: usize) -> isize {
    alive.cast_signed() - majority(all).cast_signed()
}

/// Returns whether removing the dead voters would let the cluster tolerate more failures. This is
/// false without a quorum, because no voter can be removed then.
pub fn would_removal_increase_margin(alive: usize, all: usize) -> bool {
    (0..margin(alive, alive)).contains(&margin(alive, all))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_is_not_a_majority() {
        assert_eq!([1, 2, 3, 4, 5].map(majority), [1, 2, 2, 3, 3]);
        assert_eq!((margin(5, 5), margin(2, 4), margin(3, 4)), (2, -1, 0));
    }

    #[test]
    fn removing_dead_voters_helps_only_if_the_margin_grows() {
        assert_eq!(
            [5, 4, 3, 2].map(|alive| would_removal_increase_margin(alive, 5)),
            [false, false, true, false]
        );
        assert_eq!(
            [(3, 4), (2, 3), (5, 7)].map(|(alive, all)| would_removal_increase_margin(alive, all)),
            [true, false, true]
        );
    }
}
