//! The template functions that products provide.

use minijinja::Environment;

use crate::component::edge::filters as edge;
use crate::component::overlay::keys;
use crate::component::postgres::tuning::node::sized_settings;

/// The name of the function that returns the settings that depend on a node's hardware.
pub(crate) const SIZED_SETTINGS: &str = "sized_settings";

pub(crate) fn register(env: &mut Environment<'static>) {
    env.add_function(SIZED_SETTINGS, sized_settings);
    env.add_filter("primary_name", edge::primary_name);
    env.add_filter("without_covered_names", edge::without_covered_names);
    env.add_filter("wireguard_private_key", keys::private_key);
    env.add_filter("wireguard_public_key", keys::public_key);
}
