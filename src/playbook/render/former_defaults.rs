//! Support for templates that print a key which once had a default and is now unset by default.

use std::collections::BTreeMap;

use minijinja::value::Value;
use minijinja::{Error, context};

use crate::inventory::FORMER_DEFAULTS;

/// Calls `render`, and retries with the former defaults if the template printed an unset value.
///
/// The defaults cannot be in the context from the start, because newer templates test whether these
/// keys are set.
pub(super) fn with_former_defaults(
    context: &Value,
    render: impl Fn(Value) -> Result<String, Error>,
) -> Result<String, Error> {
    render(context.clone()).or_else(|error| {
        if !error.detail().is_some_and(|detail| detail.starts_with("a none cannot be printed")) {
            return Err(error);
        }
        let mut former =
            FORMER_DEFAULTS.iter().filter_map(|(path, default)| with_default(context, path, default));
        former.find_map(|context| render(context).ok()).ok_or(error)
    })
}

/// Returns `context` with the key at `path` set to `default`, or `None` if the key is set already.
fn with_default(context: &Value, path: &str, default: &str) -> Option<Value> {
    let (name, key) = path.split_once('.')?;
    let table =
        context.get_attr(name).ok().filter(|table| table.get_attr(key).is_ok_and(|value| value.is_none()))?;
    let entry = |key: &str, value: Value| Value::from(BTreeMap::from([(key.to_owned(), value)]));
    let table = context! { ..entry(key, default.into()), ..table };
    Some(context! { ..entry(name, table), ..context.clone() })
}
