//! Owns reading a setting: which type it has, and whether its default is one of that.
//! Must not know the other settings.

use serde_json::{Value as Json, json};
use toml::Spanned;

use super::form::{Form, GIVEN_SECRET, KEY_TYPES, KeyCheck, SECRET, TYPES, Type, form};
use super::raw::{RawSetting, TypeName};
use super::read::{Reading, forever, is_name};
use super::setting::{ENABLED, HOSTS, Setting};
use crate::inventory::key::Key;
use crate::inventory::text::Word;

/// Its name, how it is read, and what it has where nothing is said.
type Typed = (&'static str, Form, Json);

impl Reading<'_> {
    pub(super) fn setting(&mut self, name: &str, raw: Spanned<RawSetting>) -> Option<Setting> {
        let span = raw.span();
        let raw = raw.into_inner();
        if !is_name(name) || [ENABLED, HOSTS].contains(&name) {
            let help = "write a-z, 0-9 and _, with a letter first; every table has `enabled` and `hosts`";
            self.wrong(span, format!("`{name}` cannot be the name of a setting"), help);
            return None;
        }
        let choices = self.choices(&raw)?;
        let (kind, form, usual) = match choices.first() {
            Some(first) => ("word", one_of(choices), if raw.optional { Json::Null } else { json!(first) }),
            None => self.typed(&raw, name, &span)?,
        };
        let from = raw.from.as_ref().map(|from| self.from(from));
        let default = match &raw.default {
            Some(written) => self.default(written, &form, choices, name),
            None => Some(usual),
        };
        let default = default?;
        let required = default.is_null() && from.is_none() && !raw.optional;
        let key = Key {
            name: forever(name),
            expects: form.expects,
            doc: forever(&raw.doc),
            required,
            accepts: form.accepts,
        };
        Some(Setting {
            key,
            kind,
            form,
            choices,
            default,
            from: from.flatten(),
            key_check: self.key_check(&raw),
        })
    }

    fn key_check(&mut self, raw: &RawSetting) -> Option<KeyCheck> {
        let name = raw.keys.as_ref()?;
        if !matches!(raw.r#type.as_ref().map(Spanned::get_ref), Some(TypeName::Table { .. })) {
            self.wrong(
                name.span(),
                "`keys` applies only to a table",
                "write type = { each = \"text\" }, or remove `keys`",
            );
        }
        let found = KEY_TYPES.iter().find(|(known, _)| known == name.get_ref());
        if found.is_none() {
            self.unknown(name, "key type", KEY_TYPES.iter().map(|(known, _)| *known));
        }
        found.map(|(_, check)| *check)
    }

    fn choices(&mut self, raw: &RawSetting) -> Option<&'static [&'static str]> {
        let Some(choices) = &raw.choices else { return Some(&[]) };
        if choices.get_ref().is_empty() || raw.r#type.is_some() {
            let help =
                "write either type = \"word\", or choices = [\"one\", \"other\"]; the first is the default";
            self.wrong(choices.span(), "`choices` is a list of words, in the place of a type", help);
            return None;
        }
        Some(choices.get_ref().iter().map(|word| forever(word)).collect::<Vec<_>>().leak())
    }

    fn typed(&mut self, raw: &RawSetting, name: &str, span: &std::ops::Range<usize>) -> Option<Typed> {
        let Some(written) = &raw.r#type else {
            self.wrong(
                span.clone(),
                format!("`{name}` has neither `type` nor `choices`"),
                "write for example type = \"port\"",
            );
            return None;
        };
        let word = match written.get_ref() {
            TypeName::One(word) | TypeName::List([word]) | TypeName::Table { each: word } => word,
        };
        let Some(known) = TYPES.iter().find(|known| known.name == word) else {
            let word = Spanned::new(written.span(), word.clone());
            self.unknown(&word, "type of a setting", TYPES.iter().map(|known| known.name));
            return None;
        };
        let Type { name: kind, one, list, table } = *known;
        Some(match written.get_ref() {
            TypeName::One(_) if [SECRET, GIVEN_SECRET].contains(&kind) => {
                (kind, one, json!(format!("secret://{}-{name}", self.name)))
            }
            TypeName::One(_) => (kind, one, Json::Null),
            TypeName::List(_) => (kind, list, json!([])),
            TypeName::Table { .. } => (kind, table, json!({})),
        })
    }

    fn default(
        &mut self,
        written: &Spanned<toml::Value>,
        form: &Form,
        choices: &[&str],
        name: &str,
    ) -> Option<Json> {
        let fits =
            |value: &Json| choices.is_empty() || value.as_str().is_some_and(|word| choices.contains(&word));
        let value = form.tried(&written.get_ref().to_string()).filter(fits);
        if value.is_none() {
            // It may be a secret: it is not repeated.
            let message = format!("the default of `{name}` is not what the setting takes");
            self.wrong(written.span(), message, format!("it needs {}", form.expects));
        }
        value
    }

    /// The key of a table that the program has.
    fn from(&mut self, from: &Spanned<String>) -> Option<&'static str> {
        let (table, key) = from.get_ref().split_once('.').unwrap_or((from.get_ref(), ""));
        let keys = self.names.tables.iter().find(|(known, _)| *known == table).map(|(_, keys)| *keys);
        if keys.is_some_and(|keys| keys.iter().any(|known| known.name == key)) {
            return Some(forever(from.get_ref()));
        }
        let known: Vec<String> = self
            .names
            .tables
            .iter()
            .filter(|(table, _)| !table.is_empty())
            .flat_map(|(table, keys)| keys.iter().map(move |key| format!("{table}.{}", key.name)))
            .collect();
        self.unknown(from, "key of another table", known.iter().map(String::as_str));
        None
    }
}

fn one_of(choices: &[&str]) -> Form {
    let quoted: Vec<String> = choices.iter().map(|word| format!("{word:?}")).collect();
    Form { expects: forever(&quoted.join(" or ")), ..form::<Word>() }
}
