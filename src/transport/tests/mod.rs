//! Connections for tests: a scripted host, and a shell on this machine.

pub(crate) mod fake;
pub(crate) mod local;
