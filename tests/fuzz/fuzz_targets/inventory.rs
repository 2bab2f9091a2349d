//! Fuzzes the inventory parser: any input must produce an inventory or errors that can be rendered.
#![no_main]

use hacluster::inventory;
use hacluster::report::problems;
use hacluster::report::ui::OutputStyle;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    hacluster::component::register();
    match inventory::parse("cluster.toml", bytes) {
        Ok(inventory) => {
            inventory.context();
            problems::text(inventory.warnings(), OutputStyle::default());
        }
        Err(found) => {
            assert!(!found.0.is_empty());
            problems::text(&found.0, OutputStyle::default());
        }
    }
});
