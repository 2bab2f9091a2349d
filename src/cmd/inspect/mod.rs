//! The commands that inspect the past, the present and the future of a cluster: `why`, `insights` and `forecast`.

pub(crate) mod forecast;
pub(crate) mod insights;
mod session;
pub(crate) mod why;
