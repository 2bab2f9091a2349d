//! The images of the applications on Docker nodes.
//!
//! `delivery` builds an image or finds it on another node, and uploads the layers that a node lacks. `engine` runs the
//! commands for that, on this machine or on a node. `tags` keeps all nodes on the same build of a registry's image.

pub(crate) mod delivery;
mod engine;
pub(crate) mod tags;
