//! The template filters for the host names of an application or route.

use minijinja::value::Value;

use crate::inventory::product::edge::{covers, is_wildcard, primary_name as primary};

fn texts(values: &[Value]) -> Vec<&str> {
    values.iter().filter_map(Value::as_str).collect()
}

#[expect(clippy::needless_pass_by_value, reason = "minijinja passes a list by value")]
pub(crate) fn primary_name(names: Vec<Value>, redirected: Vec<Value>) -> String {
    primary(&texts(&names), &texts(&redirected))
}

/// Omits each name that a wildcard in the list covers, because Let's Encrypt rejects an order with both.
#[expect(clippy::needless_pass_by_value, reason = "minijinja passes a list by value")]
pub(crate) fn without_covered_names(names: Vec<Value>) -> Vec<String> {
    let names = texts(&names);
    let is_covered = |name: &str| {
        !is_wildcard(name) && names.iter().any(|other| is_wildcard(other) && covers(other, name))
    };
    names.iter().filter(|name| !is_covered(name)).map(|name| (*name).to_owned()).collect()
}
