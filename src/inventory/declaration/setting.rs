//! A key of a component's inventory table, with its type, default and allowed values.

use serde_json::{Value as Json, json};
use toml::de::DeValue;

use super::constraints::Constraints;
use super::form::{
    Form, GENERATED_SECRET, GIVEN_SECRET, KeyCheck, PARAMETER, SECRET, SECRET_REFERENCE, VARIABLE_VALUE, form,
};
use crate::base::hint::Hint;
use crate::inventory::key::Key;
use crate::inventory::reader::{Node, Reader};
use crate::inventory::value::characters::quoted;
use crate::inventory::value::choice::unknown_choice;
use crate::inventory::value::proposal::verified;
use crate::inventory::value::text::HostOrTag;
use crate::inventory::value::variable_value::{Part, PartKind};

#[derive(Debug, Clone)]
pub struct Setting {
    pub(crate) key: Key,
    /// The name of the type in playbooks. It is empty for `enabled` and `hosts`.
    pub(super) kind: &'static str,
    pub(super) form: Form,
    /// The allowed values. If the list is empty, every value of the type is allowed.
    pub(super) choices: &'static [&'static str],
    pub(in crate::inventory) default: Json,
    /// The key of a built-in table whose value takes precedence over `default`.
    pub(in crate::inventory) from: Option<&'static str>,
    pub(super) key_check: Option<KeyCheck>,
    /// The role of the nodes that the setting selects.
    pub(super) role: Option<&'static str>,
    pub(crate) constraints: Constraints,
}

// The keys that a component's table has without the playbook declaring them.
pub(super) const ENABLED: &str = "enabled";
pub(super) const HOSTS: &str = "hosts";

impl Setting {
    pub(super) fn enabled() -> Self {
        Self::implicit(ENABLED, "true if the table is present", form::<bool>(), json!(false))
    }

    pub(super) fn hosts(doc: &'static str) -> Self {
        Self::implicit(HOSTS, doc, form::<Vec<HostOrTag>>(), json!([]))
    }

    fn implicit(name: &'static str, doc: &'static str, form: Form, default: Json) -> Self {
        let Form { expects, element, accepts, .. } = form;
        let key = Key { name, expects, element, doc, required: false, accepts };
        Self {
            key,
            kind: "",
            form,
            choices: &[],
            default,
            from: None,
            key_check: None,
            role: None,
            constraints: Constraints::default(),
        }
    }

    pub(super) fn read(&self, value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Json> {
        if !self.choices.is_empty() {
            return self.read_choice(value, path, reader);
        }
        let read = (self.form.read)(value, path, reader)?;
        if let (Some(check), DeValue::Table(table)) = (self.key_check, value.get_ref()) {
            // Skip the keys that are missing from `read`, because their values have already been rejected.
            for key in table.keys().filter(|key| read.get(key.get_ref().as_ref()).is_some()) {
                if let Err(invalid) = check(key.get_ref()) {
                    let mut invalid = verified(invalid, key.get_ref(), &check, "a valid key");
                    invalid.message.insert_str(0, "has a key that ");
                    invalid.proposal = invalid.correction().cloned().map(Box::new);
                    reader.reject_value(invalid, key.span(), path);
                }
            }
        }
        Some(read)
    }

    fn read_choice(&self, value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Json> {
        let word = value.get_ref().as_str();
        if word.is_some_and(|word| self.choices.contains(&word)) {
            return Some(word.into());
        }
        let raw = reader.raw(value).lines().next().unwrap_or_default();
        let mut invalid =
            unknown_choice(word.unwrap_or(raw).trim_matches(['[', ']', '"', '\'', ' ']), self.choices);
        let shown = word.map_or_else(|| raw.escape_debug().to_string().replace("\\\"", "\""), quoted);
        invalid.message = format!("is {shown}; allowed values: {}", self.choices.join(", "));
        if value.get_ref().is_table() && !raw.starts_with('{') {
            invalid.proposal = None;
        }
        reader.reject_value(invalid, value.span(), path);
        None
    }

    /// Returns the message and hint if `table` violates a constraint of this setting. `tables` are all enabled
    /// instances of the table, and `settings` are its settings.
    pub(in crate::inventory) fn violation(
        &self,
        table: &Json,
        tables: &[&Json],
        settings: &[Self],
    ) -> Option<(String, Hint)> {
        let is_set =
            |value: &Json| ![json!(null), json!(false), json!(""), json!([]), json!({})].contains(value);
        let name = self.key.name;
        let value = table.get(name).filter(|value| is_set(value))?;
        if let Some(message) = self.constraints.range_error(value, self.kind) {
            let example = self.default.as_u64().or(self.constraints.min).or(self.constraints.max)?;
            let alternative = if self.key.required { "" } else { ", or remove the line" };
            return Some((message, Hint::set("set", name, example).then(alternative)));
        }
        if self.constraints.is_unique && tables.iter().filter(|other| other[name] == *value).count() > 1 {
            return Some((
                format!("two tables have this {name}"),
                format!("change `{name}` in one of them").into(),
            ));
        }
        let missing = self.constraints.requires.filter(|other| !is_set(&table[other]))?;
        let expected = settings.iter().find(|other| other.key.name == missing)?.key.expects;
        Some((
            format!("`{name}` needs `{missing}`"),
            format!("remove `{name}`, or set `{missing}` to {expected}").into(),
        ))
    }

    /// Returns the value to use if the inventory omits the key. `known` holds the built-in tables.
    pub(super) fn default_value(&self, known: &Json) -> Json {
        let lookup = |from: &str| known.pointer(&format!("/{}", from.replace('.', "/"))).cloned();
        let inherited = self.from.and_then(lookup).filter(|value| !value.is_null() && *value != json!([]));
        inherited.unwrap_or_else(|| self.default.clone())
    }

    /// Returns the names of the secrets in `value` that hacluster generates.
    pub(super) fn secrets<'j>(&self, value: &'j Json) -> Vec<&'j str> {
        let written: Vec<&Json> = match value {
            _ if ![SECRET, GENERATED_SECRET, VARIABLE_VALUE].contains(&self.kind) => Vec::new(),
            Json::Array(list) => list.iter().collect(),
            Json::Object(table) => table.values().collect(),
            one => vec![one],
        };
        written
            .into_iter()
            .filter_map(Json::as_str)
            .flat_map(|text| Part::names(text, PartKind::Secret))
            .collect()
    }

    /// Returns whether the setting refers to a secret that the user must provide.
    pub(super) fn is_given(&self) -> bool {
        [GIVEN_SECRET, SECRET_REFERENCE].contains(&self.kind)
    }

    /// Returns whether the setting is an ordinary value. Secrets, `enabled` and `hosts` are not, because
    /// hacluster itself acts on them.
    pub(in crate::inventory) fn is_plain_value(&self) -> bool {
        !["", SECRET, GENERATED_SECRET, GIVEN_SECRET, SECRET_REFERENCE].contains(&self.kind)
    }

    pub(crate) fn is_parameter(&self) -> bool {
        self.kind == PARAMETER
    }

    /// Returns whether the setting names a node of the inventory.
    pub(in crate::inventory) fn is_host(&self) -> bool {
        self.kind == "host"
    }
}
