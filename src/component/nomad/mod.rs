//! Nomad and its jobs. The work on the nodes is done by the program `nomad.main`.

pub mod job;
pub(crate) mod losses;
pub(crate) mod operations;
pub(crate) mod status;
