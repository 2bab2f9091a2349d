//! A format-independent view of a configuration file, used for key-by-key diffs.

use std::collections::BTreeMap;
use std::path::Path;

use super::settings;
use super::yaml;
use crate::playbook::yaml::{Node, Value};

/// The values of a file by dotted name. A list or a repeated key has several values.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Config(BTreeMap<String, Vec<String>>);

impl Config {
    /// Parses `text` in the format that the extension of `path` indicates. Returns `None` if the text
    /// cannot be parsed or has no named settings.
    pub fn read(path: &str, text: &str) -> Option<Self> {
        let extension =
            Path::new(path).extension().and_then(|extension| extension.to_str()).unwrap_or_default();
        let tree = match extension {
            // Parse JSON with the YAML parser, because JSON is a subset of YAML.
            "yaml" | "yml" | "json" => yaml::parse(text).ok()?,
            "toml" => yaml::parse(&flow_yaml(&toml::from_str(text).ok()?)).ok()?,
            _ => return Self::from_ini(text),
        };
        let mut config = Self::default();
        config.collect("", &tree);
        // A file that consists of a single scalar or a list has no named settings to compare.
        tree.is_map().then_some(config)
    }

    /// Parses `name = value` lines, with or without `[sections]`.
    fn from_ini(text: &str) -> Option<Self> {
        let (settings, errors) = settings::parse_unit(text);
        let is_invalid = |c: char| !(c.is_ascii_alphanumeric() || "_-.:/*@".contains(c));
        let has_valid_keys = settings
            .iter()
            .all(|s| !s.key.is_empty() && !s.key.starts_with('-') && !s.key.contains(is_invalid));
        // A shebang marks a script, even if the remaining lines look like settings.
        if settings.is_empty() || !errors.is_empty() || !has_valid_keys || text.starts_with("#!") {
            return None;
        }
        let mut config = Self::default();
        for setting in settings {
            let section = Some(setting.section).filter(|section| !section.is_empty());
            let name = section
                .map_or_else(|| setting.key.clone(), |section| join_path(&quote_key(&section), &setting.key));
            config.0.entry(name).or_default().push(setting.value);
        }
        Some(config)
    }

    fn collect(&mut self, path: &str, node: &Node) {
        match &node.value {
            Value::Map(table) if !table.is_empty() => {
                for (key, (_, node)) in table {
                    self.collect(&join_path(path, key), node);
                }
            }
            Value::List(list) if !list.is_empty() => {
                self.0.insert(format!("{path}[]"), list.iter().map(|item| format_node(item)).collect());
            }
            _ => {
                self.0.insert(path.to_owned(), vec![format_node(node)]);
            }
        }
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    pub fn values(&self, name: &str) -> &[String] {
        self.0.get(name).map_or(&[], Vec::as_slice)
    }
}

/// Quotes a key that contains a separator, so that it remains one segment of a dotted name.
fn quote_key(name: &str) -> String {
    if name.contains(['.', ' ', '"', '[']) { format!("\"{name}\"") } else { name.to_owned() }
}

fn join_path(path: &str, name: &str) -> String {
    if path.is_empty() { quote_key(name) } else { format!("{path}.{}", quote_key(name)) }
}

fn flow_yaml(value: &toml::Value) -> String {
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let entry = |(key, value): (&String, _)| format!("{}: {}, ", quoted(key), flow_yaml(value));
    match value {
        toml::Value::Table(table) => format!("{{{}}}", table.iter().map(entry).collect::<String>()),
        toml::Value::Array(items) => {
            format!("[{}]", items.iter().map(flow_yaml).collect::<Vec<_>>().join(", "))
        }
        toml::Value::String(text) => quoted(text),
        other => other.to_string(),
    }
}

/// Formats a node on one line, except for multi-line strings. Quotes distinguish strings from numbers.
fn format_node(node: &Node) -> String {
    match &node.value {
        Value::Null => String::new(),
        Value::Text(text) if node.is_plain => text.clone(),
        Value::Text(text) => format!("\"{text}\""),
        Value::List(list) => {
            format!("[{}]", list.iter().map(|item| format_node(item)).collect::<Vec<_>>().join(", "))
        }
        Value::Map(_) => {
            let pair = |(key, _, node)| format!("{}: {}", quote_key(key), format_node(node));
            format!("{{{}}}", node.entries().into_iter().map(pair).collect::<Vec<_>>().join(", "))
        }
    }
}
