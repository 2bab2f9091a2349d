//! Template expressions that playbooks evaluate against the inventory's tables.

use std::sync::LazyLock;

use minijinja::value::{Serde, Value};
use minijinja::{Environment, Error, UndefinedBehavior, context};
use serde_json::Value as Json;

use super::value::parsers;

/// The evaluation budget of one expression. Templates have a much larger budget.
const FUEL: u64 = 100_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Condition(String);

impl Condition {
    /// Returns an error if `text` is not a valid expression.
    pub(super) fn new(text: &str) -> Result<Self, String> {
        ENVIRONMENT.compile_expression(text).map_err(|error| error_message(&error))?;
        Ok(Self(text.to_owned()))
    }

    /// Evaluates the expression with `it` as the current table. Reading an undefined value is an error.
    pub(super) fn holds(&self, tables: &Tables, it: &Json) -> Result<bool, String> {
        Ok(self.evaluate(tables, it)?.is_true())
    }

    /// Evaluates the expression as a non-negative whole number.
    pub(super) fn amount(&self, tables: &Tables, it: &Json) -> Result<u64, String> {
        let value = self.evaluate(tables, it)?;
        let amount = u32::try_from(value.clone()).ok().filter(|_| value.is_number());
        amount.map(u64::from).ok_or_else(|| format!("`{}` is {value}, which is not a valid amount", self.0))
    }

    /// Evaluates the expression as a list of strings.
    pub(super) fn texts(&self, tables: &Tables, it: &Json) -> Result<Vec<String>, String> {
        let items = self.evaluate(tables, it)?.try_iter().map_err(|error| error_message(&error))?;
        Ok(items.map(|item| item.to_string()).collect())
    }

    fn evaluate(&self, tables: &Tables, it: &Json) -> Result<Value, String> {
        let expression = ENVIRONMENT.compile_expression(&self.0).map_err(|error| error_message(&error))?;
        let context = context! { it => Value::from(Serde(it)), ..tables.0.clone() };
        let answer = expression.eval(context).map_err(|error| error_message(&error))?;
        if answer.is_undefined() {
            return Err(format!("`{}` refers to an undefined key", self.0));
        }
        Ok(answer)
    }
}

/// The inventory's tables as a template value, converted once and shared by all expressions.
#[derive(Debug)]
pub(super) struct Tables(pub(super) Value);

impl Tables {
    pub(super) fn new(tables: &Json) -> Self {
        Self(Value::from(Serde(tables)))
    }
}

static ENVIRONMENT: LazyLock<Environment<'static>> = LazyLock::new(|| {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_fuel(Some(FUEL));
    parsers::register(&mut environment);
    environment
});

fn error_message(error: &Error) -> String {
    error.detail().map_or_else(|| error.kind().to_string(), |detail| format!("{}: {detail}", error.kind()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn evaluates_expressions_and_rejects_undefined_values() {
        let tables = Tables::new(&json!({ "redis": { "hosts": ["a", "b"] } }));
        let holds = |text: &str| Condition::new(text)?.holds(&tables, &json!({ "port": 1 }));
        assert_eq!(holds("redis.hosts|length > 1"), Ok(true));
        assert_eq!(holds("'c' in redis.hosts"), Ok(false));
        assert_eq!(holds("it.port == 1"), Ok(true));
        assert!(holds("redis.hosts >").unwrap_err().starts_with("syntax error"));
        assert!(holds("redis.host").unwrap_err().contains("refers to an undefined key"));
        assert!(holds("redes.hosts").is_err());
    }
}
