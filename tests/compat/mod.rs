//! Compatibility tests with the input, output and stored data of earlier releases. Each release has
//! its own directory.

mod json_fields;
mod stored;
mod inventories;
mod overrides;
