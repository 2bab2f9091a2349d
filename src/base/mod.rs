//! Basic types and text handling that know nothing about clusters: quoting, durations, source spans and problems.

pub mod gitignore;
pub mod hint;
pub mod login;
pub mod node_package;
pub mod plain_file;
pub mod format_version;
pub mod replace;
pub mod shared;
pub mod shell;
pub mod sql;
pub mod url;
pub mod escape;
pub mod wildcard;
pub mod duration;
pub mod quorum;
pub mod span;
pub mod builtin;
pub mod fix;
pub mod printed_command;
pub mod problem;
pub(crate) mod registry;
