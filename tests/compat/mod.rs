//! Compatibility tests with the input, output and stored data of earlier releases. Each release has
//! its own directory.

mod examples;
mod history;
mod json_fields;
mod namesakes;
mod offline;
mod stored;
mod inventories;
mod overrides;
