//! Input, output and stored data of the earlier releases, which have a directory each.

mod json_fields;
mod stored;
mod inventories;
mod overrides;
