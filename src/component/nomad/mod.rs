//! Nomad and its jobs. The work on the nodes is done by `templates/nomad/hacluster_nomad.py`.

pub mod job;
pub(crate) mod losses;
pub(crate) mod operations;
pub(crate) mod status;
