//! Parsing of one entry of a playbook's `[settings]` table.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};
use toml::Spanned;

use super::constraints::Constraints;
use super::form::{COMMAND, Form, GIVEN_SECRET, KEY_TYPES, KeyCheck, SECRET, TYPES, Type, form};
use super::raw::{RawSetting, TypeName};
use super::read::{DeclarationParser, is_valid_name, leak};
use super::setting::{ENABLED, HOSTS, Setting};
use crate::inventory::key::Key;
use crate::inventory::value::text::Word;

/// A setting type: its name, its parser, and the default for a setting that declares no default.
type SettingType = (&'static str, Form, Json);

impl DeclarationParser<'_> {
    fn setting(&mut self, name: &str, raw: Spanned<RawSetting>, repeatable: bool) -> Option<Setting> {
        let span = raw.span();
        let raw = raw.into_inner();
        if !is_valid_name(name) || name == ENABLED || (name == HOSTS && !repeatable) {
            let help = "use only a-z, 0-9 and _, and start with a letter; `enabled` and `hosts` are reserved";
            self.report(span, format!("`{name}` is not a valid setting name"), help);
            return None;
        }
        let choices = self.choices(&raw)?;
        let (kind, form, implicit_default) = match choices.first() {
            Some(first) => {
                ("identifier", one_of(choices), if raw.optional { Json::Null } else { json!(first) })
            }
            None => self.setting_type(&raw, name, &span)?,
        };
        let from = raw.from.as_ref().map(|from| self.source_key(from));
        let default = match &raw.default {
            Some(written) => self.parse_default(written, &form, choices, name)?,
            None => implicit_default,
        };
        let required = default.is_null() && from.is_none() && !raw.optional;
        let constraints = self.constraints(&raw, &form, &default, span, repeatable);
        let key = Key {
            name: leak(name),
            expects: form.expects,
            element: form.element,
            doc: leak(&constraints.document(&raw.doc)),
            required,
            accepts: form.accepts,
        };
        let (key_check, role) = (self.key_check(&raw), self.role(&raw, repeatable));
        let from = from.flatten();
        Some(Setting { key, kind, form, choices, default, from, key_check, role, constraints })
    }

    fn constraints(
        &mut self,
        raw: &RawSetting,
        form: &Form,
        default: &Json,
        span: std::ops::Range<usize>,
        repeatable: bool,
    ) -> Constraints {
        let constraints = Constraints {
            min: raw.min,
            max: raw.max,
            is_unique: raw.unique,
            requires: raw.requires.as_ref().map(|other| leak(other.get_ref())),
            runtimes: raw.runtimes.clone(),
        };
        let is_value = |bound: &u64| form.parse(&bound.to_string()).is_some_and(|value| value == *bound);
        if !raw.min.iter().chain(&raw.max).all(is_value) {
            self.report(
                span,
                "`min` and `max` must be numbers that the type accepts",
                "use a type that counts, such as \"number\", \"port\" or \"seconds\", or remove them",
            );
        } else if raw.min.zip(raw.max).is_some_and(|(min, max)| min > max) {
            self.report(span, "`min` is greater than `max`", "exchange them");
        } else if let Some(rule) = constraints.range_error(default, "") {
            self.report(
                span,
                format!("the default is out of range: {rule}"),
                "change `default` or the range",
            );
        } else if raw.unique && !repeatable {
            self.report(span, "`unique` applies only to a repeatable table", "remove `unique`");
        } else if raw.runtimes.is_some() && self.name != "app" {
            self.report(span, "`runtimes` applies only to the playbook `app`", "remove `runtimes`");
        }
        constraints
    }

    /// Checks the references between settings, and returns the settings in file order. If any setting lists its
    /// runtimes, a setting without a list has none.
    pub(super) fn settings(
        &mut self,
        written: BTreeMap<String, Spanned<RawSetting>>,
        repeatable: bool,
    ) -> Vec<Setting> {
        for required in written.values().filter_map(|raw| raw.get_ref().requires.as_ref()) {
            if !written.contains_key(required.get_ref()) {
                self.report_unknown(required, "setting", written.keys().map(String::as_str));
            }
        }
        let has_runtimes = written.values().any(|raw| raw.get_ref().runtimes.is_some());
        let mut written: Vec<_> = written.into_iter().collect();
        written.sort_by_key(|(_, setting)| setting.span().start);
        let mut settings: Vec<_> =
            written.into_iter().filter_map(|(name, raw)| self.setting(&name, raw, repeatable)).collect();
        for setting in settings.iter_mut().filter(|_| has_runtimes) {
            setting.constraints.runtimes.get_or_insert_default();
        }
        settings
    }

    fn role(&mut self, raw: &RawSetting, repeatable: bool) -> Option<&'static str> {
        let (role, prefix) = (raw.role.as_ref()?, format!("{}_", self.name));
        let kind = raw.r#type.as_ref().map(Spanned::get_ref);
        if repeatable || !matches!(kind, Some(TypeName::List([item])) if item == "selector") {
            let message = "`role` applies only to a list of selectors in a table that is not repeatable";
            self.report(role.span(), message, "write type = [\"selector\"], or remove `role`");
        } else if !role.get_ref().starts_with(&prefix) || !is_valid_name(role.get_ref()) {
            let help = format!("start with the playbook's name, as in \"{prefix}server\"");
            self.report(role.span(), "this is not a valid role name", help);
        }
        Some(leak(role.get_ref()))
    }

    fn key_check(&mut self, raw: &RawSetting) -> Option<KeyCheck> {
        let name = raw.keys.as_ref()?;
        if !matches!(raw.r#type.as_ref().map(Spanned::get_ref), Some(TypeName::Table { .. })) {
            self.report(
                name.span(),
                "`keys` applies only to a table",
                "write type = { each = \"text\" }, or remove `keys`",
            );
        }
        let found = KEY_TYPES.iter().find(|(known, _)| known == name.get_ref());
        if found.is_none() {
            self.report_unknown(name, "key type", KEY_TYPES.iter().map(|(known, _)| *known));
        }
        found.map(|(_, check)| *check)
    }

    fn choices(&mut self, raw: &RawSetting) -> Option<&'static [&'static str]> {
        let Some(choices) = &raw.choices else { return Some(&[]) };
        if choices.get_ref().is_empty() || raw.r#type.is_some() {
            let help = "set either `type` or choices = [\"a\", \"b\"]; the first choice is the default";
            self.report(choices.span(), "`choices` cannot be empty or combined with `type`", help);
            return None;
        }
        Some(choices.get_ref().iter().map(|word| leak(word)).collect::<Vec<_>>().leak())
    }

    fn setting_type(
        &mut self,
        raw: &RawSetting,
        name: &str,
        span: &std::ops::Range<usize>,
    ) -> Option<SettingType> {
        let Some(written) = &raw.r#type else {
            self.report(
                span.clone(),
                format!("`{name}` has neither `type` nor `choices`"),
                "for example, write type = \"port\"",
            );
            return None;
        };
        let word = match written.get_ref() {
            TypeName::One(word) | TypeName::List([word]) | TypeName::Table { each: word } => word,
        };
        let Some(known) = TYPES.iter().find(|known| known.name == word) else {
            let word = Spanned::new(written.span(), word.clone());
            self.report_unknown(&word, "setting type", TYPES.iter().map(|known| known.name));
            return None;
        };
        let Type { name: kind, one, list, table } = *known;
        Some(match written.get_ref() {
            TypeName::One(_) if [SECRET, GIVEN_SECRET].contains(&kind) => {
                (kind, one, json!(format!("secret://{}-{name}", self.name)))
            }
            TypeName::One(_) if kind == COMMAND => (kind, one, json!([])),
            TypeName::One(_) => (kind, one, Json::Null),
            TypeName::List(_) => (kind, list, json!([])),
            TypeName::Table { .. } => (kind, table, json!({})),
        })
    }

    fn parse_default(
        &mut self,
        written: &Spanned<toml::Value>,
        form: &Form,
        choices: &[&str],
        name: &str,
    ) -> Option<Json> {
        let is_allowed =
            |value: &Json| choices.is_empty() || value.as_str().is_some_and(|word| choices.contains(&word));
        let value = form.parse(&written.get_ref().to_string()).filter(is_allowed);
        if value.is_none() {
            // The message omits the value, because it may be a secret.
            let message = format!("the default of `{name}` is not a valid value for the setting");
            self.report(written.span(), message, format!("expected {}", form.expects));
        }
        value
    }

    /// Checks that `from` names a key of a built-in table, and returns that key.
    fn source_key(&mut self, from: &Spanned<String>) -> Option<&'static str> {
        let path = from.get_ref();
        let (table, key) = path.split_once('.').unwrap_or((path, ""));
        let keys = self.names.tables.iter().find(|(known, _)| *known == table).map(|(_, keys)| *keys);
        if keys.is_some_and(|keys| keys.iter().any(|known| known.name == key)) {
            return Some(leak(path));
        }
        let known: Vec<String> = self
            .names
            .tables
            .iter()
            .filter(|(table, _)| !table.is_empty())
            .flat_map(|(table, keys)| keys.iter().map(move |key| format!("{table}.{}", key.name)))
            .collect();
        self.report_unknown(from, "key of a built-in table", known.iter().map(String::as_str));
        None
    }
}

fn one_of(choices: &[&str]) -> Form {
    let quoted: Vec<String> = choices.iter().map(|word| format!("{word:?}")).collect();
    Form { expects: leak(&quoted.join(" or ")), ..form::<Word>() }
}
