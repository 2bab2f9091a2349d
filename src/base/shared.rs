//! A copy-on-write pointer that lets many hosts share one allocation of an equal value.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// A reference-counted value that is cloned on mutation if it is shared.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Shared<T>(Arc<T>);

impl<T: PartialEq> Shared<T> {
    /// Replaces this allocation with that of an equal value in `others`, if there is one.
    pub fn share<'a>(&mut self, mut others: impl Iterator<Item = &'a Self>)
    where
        T: 'a,
    {
        if let Some(equal) = others.find(|other| *other == self) {
            self.0 = Arc::clone(&equal.0);
        }
    }
}

impl<'a, T> IntoIterator for &'a Shared<Vec<T>> {
    type Item = &'a T;
    type IntoIter = std::slice::Iter<'a, T>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.iter()
    }
}

impl<A, T: FromIterator<A>> FromIterator<A> for Shared<T> {
    fn from_iter<I: IntoIterator<Item = A>>(items: I) -> Self {
        T::from_iter(items).into()
    }
}

impl<T> From<T> for Shared<T> {
    fn from(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Clone> DerefMut for Shared<T> {
    fn deref_mut(&mut self) -> &mut T {
        Arc::make_mut(&mut self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_values_share_an_allocation_until_mutated() {
        let (others, mut own) = ([1, 2].map(Shared::from), Shared::from(2));
        own.share(others.iter());
        assert!(Arc::ptr_eq(&own.0, &others[1].0));
        *own = 3;
        assert_eq!((*own, *others[1]), (3, 2));
    }
}
