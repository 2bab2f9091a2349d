//! Builds a small inventory around one key, and reads that key's value or errors.

use std::fs;
use std::ops::Range;

use hacluster::base::problem::{Problem, Severity};
use hacluster::inventory::{self, Catalog, Key};
use serde_json::Value as Json;
use toml::{Table, Value};

use crate::cli::VALID_INVENTORY;

const MARKER: &str = "the value under test";

/// Values for the keys that `words.toml` omits. A key gets the first one that it accepts.
const FALLBACKS: [&str; 13] = [
    "\"home\"",
    "[\"home\"]",
    "7",
    "true",
    "\"30s\"",
    "\"strict\"",
    "\"password\"",
    "\"standby\"",
    "\"example.org\"",
    "\"a.example/b:1\"",
    "[\"age1cy0su9fwf3gf9mw868g5yut09p6nytfmmnktexz2ya5uqg9vl9sss4euqm\"]",
    "[\"192.0.2.0/24\"]",
    "{ a = 1 }",
];

pub(super) fn key(path: &str) -> &'static Key {
    let (table, name) = path.rsplit_once('.').unwrap();
    let keys = Catalog::built_in().schema().keys(table);
    keys.iter().find(|key| key.name == name).unwrap_or_else(|| panic!("{path} is not a key"))
}

/// Returns a value that the key at `path` accepts.
pub(super) fn valid_value(path: &str) -> Value {
    static WORDS: std::sync::LazyLock<Table> =
        std::sync::LazyLock::new(|| include_str!("../cases/words.toml").parse().unwrap());
    let (table, name) = path.rsplit_once('.').unwrap();
    let key = key(path);
    let choice = key.expects.strip_prefix('"').and_then(|rest| rest.split('"').next()).map(Value::from);
    let word = WORDS.get(table).and_then(|keys| keys.get(name)).cloned();
    let default = Catalog::built_in().schema().default_of(path);
    let others =
        default.iter().map(String::as_str).chain(FALLBACKS).map(|text| text.parse::<Value>().unwrap());
    let certificate = WORDS["s3"]["ca_certificate"].clone();
    let mut values = choice.into_iter().chain(word).chain(others).chain([certificate]);
    values
        .find(|value| (key.accepts)(&value.to_string()))
        .unwrap_or_else(|| panic!("words.toml has no value for {path}"))
}

/// An inventory with a gap for the line of one key.
pub(super) struct OneKey {
    path: String,
    before: String,
    after: String,
}

impl OneKey {
    /// Adds the table of the key at `path`, with its required keys, to a valid inventory.
    pub(super) fn new(path: &str) -> Self {
        let schema = Catalog::built_in().schema();
        let (table_path, name) = path.rsplit_once('.').unwrap();
        let mut document: Table = VALID_INVENTORY.parse().unwrap();
        let (mut table, mut walked) = (&mut document, Vec::new());
        for segment in table_path.split('.') {
            walked.push(segment);
            let here = walked.join(".");
            let required = schema.keys(&here).iter().filter(|key| key.required);
            let new =
                || required.map(|key| (key.name.to_owned(), valid_value(&format!("{here}.{}", key.name))));
            let is_list = schema.bracketed(&here).starts_with("[[");
            let entry = table.entry(segment).or_insert_with(|| {
                let new = Value::Table(new().collect());
                if is_list { vec![new].into() } else { new }
            });
            table = match entry {
                Value::Array(rows) => rows[0].as_table_mut().unwrap(),
                other => other.as_table_mut().unwrap(),
            };
        }
        table.insert(name.to_owned(), MARKER.into());
        let text = document.to_string();
        let (before, after) = text.split_once(&format!("{name} = \"{MARKER}\"")).unwrap();
        Self { path: path.to_owned(), before: before.to_owned(), after: after.to_owned() }
    }

    pub(super) fn name(&self) -> &str {
        self.path.rsplit('.').next().unwrap()
    }

    /// Returns the inventory with `line` in the gap, and the span of that line.
    pub(super) fn with_line(&self, line: &str) -> (String, Range<usize>) {
        (format!("{}{line}{}", self.before, self.after), self.before.len()..self.before.len() + line.len())
    }

    /// Returns the value that templates see, or the error of the key's type.
    pub(super) fn read(&self, value: &str) -> Result<Json, Box<Problem>> {
        let (text, line) = self.with_line(&format!("{} = {value}", self.name()));
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), text).unwrap();
        let (read, errors) = inventory::examine(file.path(), Catalog::built_in());
        let is_of_type =
            |error: &Problem| error.code < "HAC-E040" || ["HAC-E062", "HAC-E400"].contains(&error.code);
        if let Some(error) =
            errors.into_iter().find(|error| line.contains(&error.location().span.start) && is_of_type(error))
        {
            return Err(Box::new(error));
        }
        let tables = serde_json::to_value(&*read.unwrap()).unwrap();
        let step = |table: Json, key: &str| {
            if table.is_array() { table[0][key].clone() } else { table[key].clone() }
        };
        Ok(self.path.split('.').fold(tables, step))
    }
}

pub(super) fn errors(name: &str, text: &str) -> Vec<Problem> {
    let problems = inventory::parse(name, text.as_bytes()).err().map(|problems| problems.0);
    problems.into_iter().flatten().filter(|problem| problem.severity == Severity::Error).collect()
}
