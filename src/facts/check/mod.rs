//! A step's read-only check: a shell command, or a condition that is declared as data.
//!
//! A probe evaluates a condition itself. Every check also has a shell form, which `apply` polls and which is the key of
//! its result.

mod condition;
mod read;

use std::ops::Deref;
use std::sync::Arc;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use super::services::sql::SqlQuery;
use super::task::Task;
use condition::Condition;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    command: String,
    /// The table from the playbook, and its meaning.
    declared: Option<Arc<(Value, Condition)>>,
}

impl Check {
    fn condition(&self) -> Option<&Condition> {
        self.declared.as_deref().map(|(_, condition)| condition)
    }

    pub fn is_declared(&self) -> bool {
        self.declared.is_some()
    }

    /// Returns whether the check sends no request and runs no command, so that it needs no sandbox.
    pub fn is_passive(&self) -> bool {
        self.condition().is_some_and(Condition::is_passive)
    }

    /// Returns the query that answers the whole check in its server's shared session.
    pub(super) fn sql(&self) -> Option<&SqlQuery> {
        match self.condition()? {
            Condition::Query(query) => Some(query),
            _ => None,
        }
    }

    pub(super) fn task(&self) -> Task {
        self.condition().map_or_else(|| Task::shell(&self.command), Condition::task).without_output()
    }

    /// Returns a shell command that runs `command` unless this check succeeds.
    pub(crate) fn or_command(&self, command: &str) -> String {
        format!("(\n{}\n) >/dev/null && exit\n{command}", self.command)
    }
}

impl Deref for Check {
    type Target = str;

    fn deref(&self) -> &str {
        &self.command
    }
}

impl From<String> for Check {
    fn from(command: String) -> Self {
        Self { command, declared: None }
    }
}

impl Serialize for Check {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.declared.as_deref() {
            Some((table, _)) => table.serialize(serializer),
            None => self.command.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for Check {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Value::deserialize(deserializer)? {
            Value::String(command) => Ok(command.into()),
            table => {
                let condition = read::condition(&table).map_err(D::Error::custom)?;
                Ok(Self { command: condition.command(), declared: Some(Arc::new((table, condition))) })
            }
        }
    }
}
