//! The means by which a lower layer receives the components that implement its interfaces.

use std::ops::Deref;
use std::sync::OnceLock;

/// Implementations that `component::register` provides once, when the program starts.
///
/// A registry is a `static`, because deserializers look names up in it and cannot take arguments.
#[derive(Debug)]
pub(crate) struct Registry<T: ?Sized + 'static>(OnceLock<&'static T>);

impl<T: ?Sized> Registry<T> {
    pub(crate) const fn new() -> Self {
        Self(OnceLock::new())
    }

    /// Stores `entries`. Later calls have no effect.
    pub(crate) fn register(&self, entries: &'static T) {
        self.0.get_or_init(|| entries);
    }
}

impl<T: ?Sized> Deref for Registry<T> {
    type Target = T;

    #[expect(clippy::expect_used, reason = "an empty default would skip validation and quorum checks")]
    fn deref(&self) -> &T {
        self.0.get().expect("`component::register` must be called first")
    }
}
