//! The `postgres_database` resource kind, which manages a database, its owner and its connection
//! limit. The encoding and locale are set at creation, and a later difference is refused.

use serde::{Deserialize, Serialize};

use crate::base::sql::{identifier, literal, parse_tokens};
use crate::component::postgres::psql::{PRODUCT, format_limit, primary_facts, psql_script, require_fact};
use crate::component::postgres::user::unlimited;
use crate::facts::services::postgres::{DatabaseFact, PostgresServer};
use crate::facts::{Facts, Needs, View};
use crate::inventory::product::postgres::locale::{is_same_language_tag, is_same_name};
use crate::playbook::resource::change::{ActualState, Change, FieldChange, Fields, compare, fields};
use crate::playbook::resource::removable::DATABASES;
use crate::playbook::resource::{Prerequisite, Removable, RemovalPolicy, RemovalStage, ResourceKind, Script};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PostgresDatabase {
    pub name: String,
    pub owner: String,
    #[serde(default = "unlimited")]
    pub connection_limit: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub encoding: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub locale: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub icu_locale: String,
    /// The database to copy. PostgreSQL does not record it, so it is not compared.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub template: String,
    /// The extensions that the template must receive before it is copied, separated by spaces.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub template_extensions: String,
    /// The schemas that the template must receive before it is copied, separated by spaces.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub template_schemas: String,
    pub server: PostgresServer,
}

impl PostgresDatabase {
    /// Returns the declared fields that PostgreSQL cannot change in an existing database.
    fn fixed_fields(&self) -> Fields {
        let mut fixed = fields([
            ("encoding", &self.encoding),
            ("locale", &self.locale),
            ("icu_locale", &self.icu_locale),
        ]);
        fixed.retain(|_, value| !value.is_empty());
        fixed
    }

    /// Returns the actual values of [`Self::fixed_fields`], in the declared spelling if they are equivalent.
    fn actual_fixed_fields(&self, database: &DatabaseFact) -> Fields {
        let mut fixed = self.fixed_fields();
        for (name, value) in &mut fixed {
            let actual = match name.as_str() {
                "encoding" => database.encoding.clone(),
                "locale" => self.describe_locale(database),
                _ => database.icu_locale.clone(),
            };
            let actual = actual.unwrap_or_else(|| "none".to_owned());
            let is_same = if name == "icu_locale" { is_same_language_tag } else { is_same_name };
            if !is_same(value, &actual) {
                *value = actual;
            }
        }
        fixed
    }

    /// Returns the libc locale of `database`, together with any undeclared locale that overrides it.
    fn describe_locale(&self, database: &DatabaseFact) -> Option<String> {
        let collate = database.lc_collate.as_ref()?;
        let differs = |other: &&String| !is_same_name(collate, other);
        let overrides = [
            ("LC_CTYPE", database.lc_ctype.as_ref().filter(differs)),
            ("built-in locale", database.builtin_locale.as_ref().filter(differs)),
            ("ICU locale", database.icu_locale.as_ref().filter(|_| self.icu_locale.is_empty())),
        ];
        let overrides =
            overrides.into_iter().filter_map(|(kind, name)| Some(format!(" with {kind} {}", name?)));
        Some(std::iter::once(collate.clone()).chain(overrides).collect())
    }

    fn create_statement(&self) -> String {
        let (name, owner, limit) = (identifier(&self.name), identifier(&self.owner), &self.connection_limit);
        let mut text = format!("CREATE DATABASE {name} WITH OWNER {owner} CONNECTION LIMIT {limit}");
        let fixed = self.fixed_fields();
        if !self.template.is_empty() {
            text.push_str(&format!(" TEMPLATE {}", identifier(&self.template)));
        } else if !fixed.is_empty() {
            // Only template0 can be copied with another encoding or locale.
            text.push_str(" TEMPLATE template0");
        }
        text.extend(
            fixed.iter().map(|(option, value)| format!(" {} {}", option.to_uppercase(), literal(value))),
        );
        if !self.icu_locale.is_empty() {
            format!("{text} LOCALE_PROVIDER icu;\n")
        } else if self.locale.is_empty() {
            format!("{text};\n")
        } else {
            // The template's provider may be the built-in one. PostgreSQL 14 has no such option.
            format!(
                "SELECT CASE WHEN :SERVER_VERSION_NUM >= 150000 THEN 'LOCALE_PROVIDER libc' ELSE '' END \
                 AS hac_provider \\gset\n{text} :hac_provider;\n"
            )
        }
    }
}

impl ResourceKind for PostgresDatabase {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.services.postgres(&self.server).databases.insert(self.name.clone());
    }

    fn desired_state(&self) -> Option<Fields> {
        let mut want =
            fields([("connection limit", &format_limit(&self.connection_limit)), ("owner", &self.owner)]);
        want.extend(self.fixed_fields());
        Some(want)
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        let found = primary_facts(host, &self.server)
            .and_then(|facts| require_fact(facts.databases.get(&self.name), &self.name));
        match found {
            Ok(database) => {
                let mut have = fields([
                    ("connection limit", &format_limit(&database.connection_limit.to_string())),
                    ("owner", &database.owner),
                ]);
                have.extend(self.actual_fixed_fields(database));
                ActualState::Fields(have)
            }
            Err(have) => have,
        }
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        let mut change = compare(self.desired_state(), self.actual_state(host, cluster));
        let fixed = self.fixed_fields();
        match &mut change {
            Change::Create(fields) if !self.template.is_empty() => {
                fields.push(FieldChange::new("template", &self.template));
            }
            Change::Update(fields) => {
                if let Some(FieldChange { name, from, to }) =
                    fields.iter().find(|field| fixed.contains_key(&field.name))
                {
                    return Change::Refused(format!(
                        "PostgreSQL cannot change `{name}` of an existing database from {from} to {to}: \
                         remove the key, or declare a new database and copy the data with pg_dump"
                    ));
                }
            }
            _ => {}
        }
        change
    }

    /// Returns the script that creates, alters or drops the database. The script uses no
    /// transaction, because `CREATE DATABASE` cannot run inside one.
    fn apply_script(&self, change: &Change) -> Script {
        let (name, owner) = (identifier(&self.name), identifier(&self.owner));
        let mut text = String::new();
        if matches!(change, Change::Remove) {
            // Open connections prevent `DROP DATABASE`. With psql's default verbosity, the error
            // mentions those connections.
            text.push_str(&format!("\\set VERBOSITY default\nDROP DATABASE {name};\n"));
        } else if matches!(change, Change::Create(_)) {
            text.push_str(&self.create_statement());
        } else {
            if change.new_value("owner").is_some() {
                text.push_str(&format!("ALTER DATABASE {name} OWNER TO {owner};\n"));
            }
            if change.new_value("connection limit").is_some() {
                text.push_str(&format!(
                    "ALTER DATABASE {name} CONNECTION LIMIT {};\n",
                    self.connection_limit
                ));
            }
        }
        psql_script(&self.server, "postgres", &text)
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        let mut all = vec![(format!("postgres_user:{}", self.owner), "the owner must exist first")];
        let (template, reason) = (&self.template, "the template must exist first");
        all.extend((!template.is_empty()).then(|| (format!("postgres_database:{template}"), reason)));
        for (kind, names) in [("extension", &self.template_extensions), ("schema", &self.template_schemas)] {
            all.extend(
                parse_tokens(names).iter().map(|name| (format!("postgres_{kind}:{template}/{name}"), reason)),
            );
        }
        all
    }
}

impl Removable for PostgresDatabase {
    fn removal_policy(&self) -> RemovalPolicy {
        let lost = format!("database {} and all its contents", self.name);
        RemovalPolicy::WithData { stage: RemovalStage::Objects, why: "it holds data", lost }
    }

    fn shared_store(&self) -> Option<&'static str> {
        Some(PRODUCT)
    }

    fn container_and_name(&self) -> Option<(&str, &str)> {
        Some((DATABASES, &self.name))
    }
}
