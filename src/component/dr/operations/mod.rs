//! Work that spans regions: `region` observes and changes one region, `decision` decides whether a change
//! of roles is safe, and `guards` keeps other commands from harming a region.

pub(crate) mod decision;
pub(crate) mod guards;
pub(crate) mod region;

#[cfg(test)]
mod tests;
