//! The users, databases, extensions, grants and `pg_hba` rules of one `PostgreSQL` instance, as lists for
//! playbooks to iterate over. They include the objects that the instance's component adds.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::locale::LibcLocale;
use super::objects::{
    PostgresDatabase, PostgresGrant, PostgresHba, PostgresInstance, PostgresSchema, PostgresUser,
};
use crate::base::sql::token;
use crate::inventory::product::app::{built_in_apps, has_app};
use crate::inventory::table::Table as _;
use crate::inventory::tables::Tables;
use crate::secrets::NEXT_SUFFIX;

/// The superuser that exists in every instance.
const SUPERUSER: &str = "postgres";
/// The database that exists in every instance.
const MAINTENANCE_DATABASE: &str = "postgres";

pub(crate) struct Contents {
    instance: PostgresInstance,
    users: Vec<PostgresUser>,
    databases: Vec<PostgresDatabase>,
    schemas: Vec<PostgresSchema>,
    grants: Vec<PostgresGrant>,
    hba: Vec<PostgresHba>,
    /// The database of each application, and whether the application is isolated.
    app_databases: Vec<(String, bool)>,
}

impl Contents {
    pub(crate) fn of(tables: &Tables, instance: PostgresInstance) -> Self {
        let postgres = &tables.postgres;
        let (owner, database) = timescaledb_defaults(tables, instance).unzip();
        let users = postgres.user.iter().filter(|item| item.instance == instance).cloned();
        // A user gets its second login only together with an application.
        let users = users.map(|user| PostgresUser {
            gradual_rotation: user.gradual_rotation.filter(|_| has_app(tables, &user)),
            ..user
        });
        let databases = postgres.database.iter().filter(|item| item.instance == instance).cloned();
        let apps = built_in_apps(tables).into_iter().filter(|_| instance == PostgresInstance::Cluster);
        Self {
            instance,
            users: owner.into_iter().chain(users).collect(),
            databases: database.into_iter().chain(databases).collect(),
            schemas: postgres.schema.iter().filter(|item| item.instance == instance).cloned().collect(),
            grants: postgres.grant.iter().filter(|item| item.instance == instance).cloned().collect(),
            hba: postgres.hba.iter().filter(|item| item.instance == instance).cloned().collect(),
            app_databases: apps
                .map(|app| (app.text("database").to_owned(), app.values["isolated"] == true))
                .collect(),
        }
    }

    /// Returns the named lists that playbooks iterate over.
    pub(crate) fn lists(&self) -> [(&'static str, Value); 9] {
        [
            (
                "users",
                self.users.iter().map(user).chain(self.users.iter().filter_map(rotation_user)).collect(),
            ),
            ("databases", self.databases.iter().map(|database| self.database(database)).collect()),
            ("locales", self.locales().into()),
            ("schemas", self.schemas.iter().map(|schema| self.schema(schema)).collect()),
            ("session_defaults", self.session_defaults().into()),
            ("extensions", self.databases.iter().flat_map(|database| self.extensions(database)).collect()),
            ("grants", self.grants.iter().map(|grant| self.grant(grant)).collect()),
            (
                "hba",
                self.hba.iter().flat_map(|rule| self.hba_lines(rule)).chain(self.isolation_rules()).collect(),
            ),
            ("logins", self.logins().into()),
        ]
    }

    /// Returns the rule's line, and its equivalents for the rotation logins of the users that it matches by name.
    fn hba_lines(&self, rule: &PostgresHba) -> Vec<String> {
        let is_same_user = &*rule.database == "sameuser";
        let equivalent = |user: &PostgresUser| {
            let login = user
                .rotation_login()
                .filter(|_| *rule.user == *user.name || (is_same_user && &*rule.user == "all"))?;
            let database = if is_same_user { (&*user.name).into() } else { rule.database.clone() };
            Some(PostgresHba { user: login.as_str().into(), database, ..rule.clone() }.line())
        };
        [rule.line()].into_iter().chain(self.users.iter().filter_map(equivalent)).collect()
    }

    /// Returns the `pg_hba` rules that keep an isolated application and the others out of each other's databases.
    /// A grant or schema in the other database makes an exception.
    fn isolation_rules(&self) -> BTreeSet<String> {
        let is_declared = |name: &str| self.databases.iter().any(|database| *database.name == *name);
        let mut rules = BTreeSet::new();
        for (own, is_isolated) in &self.app_databases {
            let owner = self.database_owner(own);
            let Some(user) = self.users.iter().find(|user| *user.name == *owner) else { continue };
            let usable = self.databases_of(user);
            let others = self.app_databases.iter().filter(|(other, is_other_isolated)| {
                (*is_isolated || *is_other_isolated) && is_declared(other) && !usable.contains(&**other)
            });
            for (other, _) in others {
                let logins = [owner.to_owned()].into_iter().chain(user.rotation_login());
                rules.extend(
                    logins.map(|login| format!("host {} {} all reject", token(other), token(&login))),
                );
            }
        }
        rules
    }

    /// Returns each user that can log in, once for each of its databases. The superuser is included for
    /// the databases that it owns, except in the `TimescaleDB` instance, where it has no password.
    fn logins(&self) -> Vec<Value> {
        let login = |user: &str, database: &str, password: &str| json!({ "user": user, "database": database, "password": password });
        let mut logins = Vec::new();
        for user in self.users.iter().filter(|user| user.login) {
            let password = user.password.as_ref().map_or("", |secret| secret.name());
            logins
                .extend(self.databases_of(user).iter().map(|database| login(&user.name, database, password)));
        }
        if self.instance == PostgresInstance::Cluster {
            let owned = self.databases.iter().filter(|database| *database.owner == *SUPERUSER);
            logins.extend(owned.map(|database| login(SUPERUSER, &database.name, "postgres.superuser")));
        }
        logins
    }

    /// Returns the databases that `user` owns, or has a schema or grant in, directly or through a role. A user
    /// without any gets the maintenance database, which every user can connect to.
    fn databases_of<'a>(&'a self, user: &'a PostgresUser) -> BTreeSet<&'a str> {
        let (mut roles, mut pending) = (BTreeSet::from([&*user.name]), vec![user]);
        while let Some(member) = pending.pop() {
            for group in &member.member_of {
                if roles.insert(&**group) {
                    pending.extend(self.users.iter().find(|other| other.name == *group));
                }
            }
        }
        let owned = self.databases.iter().map(|database| (&*database.owner, &*database.name));
        let granted = self.grants.iter().map(|grant| (&*grant.user, &*grant.database));
        let schemas =
            self.schemas.iter().filter_map(|schema| Some((schema.owner.as_deref()?, &*schema.database)));
        let usable = owned.chain(granted).chain(schemas).filter(|(role, _)| roles.contains(role));
        let databases: BTreeSet<&str> = usable.map(|(_, database)| database).collect();
        if databases.is_empty() { BTreeSet::from([MAINTENANCE_DATABASE]) } else { databases }
    }

    /// Returns the extensions of `database`. In the `TimescaleDB` instance they always include `timescaledb`.
    fn extensions(&self, database: &PostgresDatabase) -> Vec<Value> {
        let implied = (self.instance == PostgresInstance::Timescaledb)
            .then_some(PostgresInstance::Timescaledb.as_str());
        let declared = database.extensions.iter().map(|name| &**name).filter(|name| Some(*name) != implied);
        implied
            .into_iter()
            .chain(declared)
            .map(|name| json!({ "database": database.name, "name": name }))
            .collect()
    }

    fn database(&self, database: &PostgresDatabase) -> Value {
        let template = database.template.as_deref().unwrap_or_default();
        let declared = self.databases.iter().filter(|other| *other.name == *template);
        let extensions = declared.flat_map(|other| self.extensions(other));
        let extensions: Vec<String> =
            extensions.filter_map(|item| item["name"].as_str().map(token)).collect();
        let schemas = self.schemas.iter().filter(|schema| *schema.database == *template);
        let schemas: Vec<String> = schemas.map(|schema| token(&schema.name)).collect();
        json!({
            "name": database.name,
            "owner": database.owner,
            "connection_limit": limit(database.connection_limit),
            "encoding": database.encoding.as_deref().unwrap_or_default(),
            "locale": database.locale.as_deref().unwrap_or_default(),
            "icu_locale": database.icu_locale.as_deref().unwrap_or_default(),
            "template": template,
            "template_extensions": extensions.join(" "),
            "template_schemas": schemas.join(" "),
        })
    }

    /// Returns the locales that must be generated on the nodes.
    fn locales(&self) -> Vec<Value> {
        let locales =
            self.databases.iter().filter_map(|database| LibcLocale::parse(database.locale.as_deref()?));
        let locales: BTreeSet<LibcLocale<'_>> = locales.filter(|locale| !locale.is_built_in()).collect();
        let item = |locale: &LibcLocale<'_>| json!({ "name": locale.name(), "source": locale.source(), "charmap": locale.charmap });
        locales.iter().map(item).collect()
    }

    fn database_owner(&self, name: &str) -> &str {
        self.databases
            .iter()
            .find(|database| *database.name == *name)
            .map_or(SUPERUSER, |database| &database.owner)
    }

    fn schema(&self, schema: &PostgresSchema) -> Value {
        let owner = schema.owner.as_deref().unwrap_or_else(|| self.database_owner(&schema.database));
        json!({ "name": schema.name, "database": schema.database, "owner": owner })
    }

    /// Returns one item for each parameter of a database, a role, or a role in a database.
    fn session_defaults(&self) -> Vec<Value> {
        let mut scopes: Vec<_> =
            self.databases.iter().map(|database| ("", &*database.name, &database.parameters)).collect();
        for user in &self.users {
            scopes.push((&user.name, "", &user.parameters));
            scopes.extend(
                user.database_parameters
                    .iter()
                    .map(|(database, parameters)| (&*user.name, &**database, parameters)),
            );
        }
        let mut items = Vec::new();
        for (user, database, parameters) in scopes {
            items.extend(parameters.iter().map(|(name, value)| {
                json!({ "user": user, "database": database, "name": name.to_lowercase(), "value": value.to_string() })
            }));
        }
        for user in &self.users {
            let Some(login) = user.rotation_login() else { continue };
            let mut copies: Vec<Value> =
                items.iter().filter(|item| item["user"] == *user.name).cloned().collect();
            if !user.parameters.keys().any(|name| name.eq_ignore_ascii_case("role")) {
                copies.push(json!({ "database": "", "name": "role", "value": user.name }));
            }
            for mut copy in copies {
                copy["user"] = json!(login);
                items.push(copy);
            }
        }
        items
    }

    fn grant(&self, grant: &PostgresGrant) -> Value {
        let owner = grant
            .schema_owner(&self.schemas)
            .map_or_else(|| self.database_owner(&grant.database), |owner| &owner[..]);
        json!({
            "user": grant.user,
            "database": grant.database,
            "schema": grant.schema.as_deref().unwrap_or_default(),
            "on": grant.target(),
            "privileges": grant.expanded_privileges().join(" "),
            "owner": owner,
        })
    }
}

/// Returns the owner and database that `[timescaledb]` configures, if `instance` is the
/// `TimescaleDB` instance.
fn timescaledb_defaults(
    tables: &Tables,
    instance: PostgresInstance,
) -> Option<(PostgresUser, PostgresDatabase)> {
    let setting = |key: &str| tables.setting(&format!("timescaledb.{key}"))?.as_str();
    let (owner, database) = (setting("owner")?, setting("database")?);
    let password = Some(setting("password")?.into());
    let user = PostgresUser { name: owner.into(), password, instance, ..PostgresUser::defaults() };
    let database = PostgresDatabase {
        name: database.into(),
        owner: owner.into(),
        instance,
        ..PostgresDatabase::defaults()
    };
    (instance == PostgresInstance::Timescaledb).then_some((user, database))
}

fn user(user: &PostgresUser) -> Value {
    let attributes = [
        ("login", user.login),
        ("superuser", user.superuser),
        ("createdb", user.createdb),
        ("createrole", user.createrole),
        ("replication", user.replication),
    ];
    let attributes: Vec<&str> = attributes.iter().filter(|(_, on)| *on).map(|(name, _)| *name).collect();
    let groups: Vec<String> = user.member_of.iter().map(|group| token(group)).collect();
    json!({
        "name": user.name,
        "password": user.password.as_ref().map_or("", |secret| secret.name()),
        "attributes": attributes.join(" "),
        "connection_limit": limit(user.connection_limit),
        "member_of": groups.join(" "),
        "groups": user.member_of,
    })
}

fn rotation_user(owner: &PostgresUser) -> Option<Value> {
    let mut login = user(&PostgresUser {
        name: owner.rotation_login()?.as_str().into(),
        member_of: vec![owner.name.clone()],
        connection_limit: owner.connection_limit,
        ..PostgresUser::defaults()
    });
    login["password"] = json!(format!("{}{NEXT_SUFFIX}", owner.password.as_ref()?.name()));
    login["acts_as"] = json!(owner.name);
    Some(login)
}

fn limit(limit: Option<impl Into<i64>>) -> i64 {
    limit.map_or(-1, Into::into)
}
