//! Rules for the options with which a database is created: its encoding, locale and template.

use super::objects::major_version;
use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::product::postgres::locale::{ENCODINGS, LibcLocale, is_same_name};
use crate::inventory::product::postgres::objects::PostgresDatabase;

/// The key, message and hint of an error.
type KeyError = (&'static str, String, Hint);

pub(crate) fn errors(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (index, database) in inventory.postgres.database.iter().enumerate() {
        let errors = [
            encoding_error(database).or_else(|| locale_error(database)),
            icu_error(inventory, database),
            template_error(inventory, database),
        ];
        problems.extend(errors.into_iter().flatten().map(|(key, message, help)| {
            inventory.problem("HAC-E190", &format!("postgres.database[{index}].{key}"), message).help(help)
        }));
    }
    problems
}

fn encoding_error(database: &PostgresDatabase) -> Option<KeyError> {
    let encoding = database.encoding.as_deref()?;
    if ENCODINGS.iter().any(|(name, _)| is_same_name(name, encoding)) {
        return None;
    }
    let meant = ENCODINGS.iter().find(|(_, charmap)| is_same_name(charmap, encoding));
    let help = Hint::replace("write for example", format!("{:?}", meant.map_or("UTF8", |(name, _)| name)));
    Some(("encoding", format!("{encoding:?} is not the name of a PostgreSQL server encoding"), help))
}

fn locale_error(database: &PostgresDatabase) -> Option<KeyError> {
    // The encoding and locale of a custom template are not known here.
    let has_defaults = matches!(database.template.as_deref(), None | Some("template0" | "template1"));
    let name =
        database.locale.as_deref().or(has_defaults.then_some("C.UTF-8")).filter(|name| *name != "C")?;
    let Some(locale) = LibcLocale::parse(name) else {
        let help = Hint::replace("write", "\"C\"")
            .then(" or a name such as \"en_US.UTF-8\"; for a tag such as \"en-US\", use `icu_locale`");
        return Some(("locale", format!("{name:?} is not a locale name with a character set"), help));
    };
    let encoding = database.encoding.as_deref().or(has_defaults.then_some("UTF8"))?;
    (!is_same_name(encoding, locale.encoding)).then(|| {
        let key = if database.locale.is_some() { "locale" } else { "encoding" };
        let message = format!("the locale {name} cannot be used with the encoding {encoding}");
        (
            key,
            message,
            Hint::set("write", "encoding", format!("{:?}", locale.encoding)).then(", or locale = \"C\""),
        )
    })
}

fn icu_error(inventory: &Inventory, database: &PostgresDatabase) -> Option<KeyError> {
    let tag = database.icu_locale.as_deref()?;
    let is_subtag =
        |part: &str| (1..=8).contains(&part.len()) && part.chars().all(|c| c.is_ascii_alphanumeric());
    let has_language = (2..=3).contains(&tag.find('-').unwrap_or(tag.len()));
    let (message, help) = if major_version(inventory, database.instance) < 15 {
        ("`icu_locale` requires PostgreSQL 15 or later".to_owned(), "use `locale` instead".into())
    } else if !has_language || !tag.split('-').all(is_subtag) {
        (
            format!("{tag:?} is not a language tag"),
            Hint::replace("write for example", "\"de-DE\"").then(" or \"en-u-kn\""),
        )
    } else {
        return None;
    };
    Some(("icu_locale", message, help))
}

fn template_error(inventory: &Inventory, database: &PostgresDatabase) -> Option<KeyError> {
    let all = &inventory.postgres.database;
    let template_of = |copy: &&PostgresDatabase| {
        let name = copy.template.as_ref()?;
        all.iter().find(|other| other.instance == copy.instance && other.name == *name)
    };
    let mut templates = std::iter::successors(template_of(&database), template_of).take(all.len());
    templates.any(|template| template.name == database.name).then(|| {
        let message = format!("the database \"{}\" would be a copy of itself", database.name);
        ("template", message, "name another template, or remove the line".into())
    })
}
