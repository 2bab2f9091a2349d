//! The `postgres_user` resource kind, which manages a role's attributes, its memberships, and its
//! password as a SCRAM verifier.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::base::sql::{identifier, literal, literals, parse_tokens};
use crate::component::postgres::psql::{PRODUCT, format_limit, primary_facts, psql_script, require_fact};
use crate::facts::services::postgres::{PostgresServer, RoleFact};
use crate::facts::{Fact, Facts, Needs, View};
use crate::playbook::resource::change::{ActualState, Change, Fields, fields};
use crate::playbook::resource::file::sha256;
use crate::playbook::resource::removable::DATABASES;
use crate::playbook::resource::{
    Prerequisite, Removable, RemovalPolicy, RemovalStage, ResolveError, Resolver, ResourceKind, Script,
};
use crate::secrets::secret::Secret;
use crate::secrets::{NEXT_SUFFIX, scram};

/// The name of a role attribute, and a function that tests whether a role has it.
type Attribute = (&'static str, fn(&RoleFact) -> bool);

/// The managed role attributes, in the order in which they are written in `CREATE ROLE`.
const ATTRIBUTES: [Attribute; 5] = [
    ("login", |role| role.login),
    ("superuser", |role| role.superuser),
    ("createdb", |role| role.createdb),
    ("createrole", |role| role.createrole),
    ("replication", |role| role.replication),
];

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PostgresUser {
    pub name: String,
    /// The name of the secret that holds the password, or empty if the role has none.
    #[serde(default)]
    pub password: String,
    /// The role's attributes, separated by spaces, such as `login createdb`.
    #[serde(default)]
    pub attributes: String,
    #[serde(default = "unlimited")]
    pub connection_limit: String,
    /// The roles that this role is a member of, separated by spaces. A name may be in double quotes.
    #[serde(default)]
    pub member_of: String,
    pub server: PostgresServer,
    #[serde(default)]
    pub absent: bool,
    #[serde(skip)]
    pub verifier: Option<Secret>,
}

pub(crate) fn unlimited() -> String {
    "-1".to_owned()
}

fn yes_no(value: bool) -> &'static str {
    if value { "yes" } else { "no" }
}

fn sorted_list<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let names: BTreeSet<&str> = names.into_iter().collect();
    if names.is_empty() { "none".to_owned() } else { names.into_iter().collect::<Vec<_>>().join(", ") }
}

impl PostgresUser {
    fn has_attribute(&self, attribute: &str) -> bool {
        self.attributes.split_whitespace().any(|name| name == attribute)
    }

    /// Returns the verifier in the `auth_file` of `PgBouncer`, if `PgBouncer` connects to this role's
    /// server. The role must have exactly that verifier.
    fn pooled_verifier(&self, resolver: &dyn Resolver) -> Option<Secret> {
        let is_pooled = resolver.setting("pgbouncer", "enabled") == true
            && resolver.setting("postgres", "port").as_u64() == self.server.port.parse().ok();
        let password = resolver.secrets()?.get(&self.password).filter(|_| is_pooled)?;
        let cluster = resolver.setting("cluster", "name");
        Some(scram::reproducible_verifier(password.expose(), cluster.as_str()?, &self.name))
    }

    /// Returns the role options to set: all of them for a new role, and otherwise the changed ones.
    fn options(&self, change: &Change) -> Vec<String> {
        let mut options: Vec<String> = Vec::new();
        for (name, _) in ATTRIBUTES.iter().filter(|(name, _)| change.new_value(name).is_some()) {
            let no = if self.has_attribute(name) { "" } else { "NO" };
            options.push(format!("{no}{}", name.to_uppercase()));
        }
        if change.new_value("connection limit").is_some() {
            options.push(format!("CONNECTION LIMIT {}", self.connection_limit));
        }
        if let Some(verifier) = self.verifier.as_ref().filter(|_| change.new_value("password").is_some()) {
            options.push(format!("PASSWORD {}", literal(verifier.expose())));
        }
        options
    }

    /// Returns the statements that revoke undeclared memberships and then grant the declared ones.
    fn membership_statements(&self, is_new: bool) -> String {
        let user = identifier(&self.name);
        let wanted = parse_tokens(&self.member_of);
        let others = if wanted.is_empty() {
            String::new()
        } else {
            format!(" AND g.rolname NOT IN ({})", literals(wanted.iter().map(String::as_str)))
        };
        let revoke = format!(
            "SELECT DISTINCT format('REVOKE %I FROM %I', g.rolname, r.rolname) FROM pg_auth_members m \
             JOIN pg_roles g ON g.oid = m.roleid JOIN pg_roles r ON r.oid = m.member \
             WHERE r.rolname = {}{others} \\gexec\n",
            literal(&self.name)
        );
        let grants = wanted.iter().map(|group| format!("GRANT {} TO {user};\n", identifier(group)));
        (!is_new).then_some(revoke).into_iter().chain(grants).collect()
    }
}

impl ResourceKind for PostgresUser {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.services.postgres(&self.server).roles.insert(self.name.clone());
    }

    fn desired_state(&self) -> Option<Fields> {
        if self.absent {
            return None;
        }
        let mut want = fields([
            ("connection limit", &format_limit(&self.connection_limit)),
            ("member of", &sorted_list(parse_tokens(&self.member_of).iter().map(String::as_str))),
        ]);
        want.extend(
            ATTRIBUTES.map(|(name, _)| (name.to_owned(), yes_no(self.has_attribute(name)).to_owned())),
        );
        want.extend(self.verifier.as_ref().map(|v| ("password".to_owned(), sha256(v.expose()))));
        Some(want)
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        let role = match primary_facts(host, &self.server)
            .and_then(|facts| require_fact(facts.roles.get(&self.name), &self.name))
        {
            Ok(role) => role,
            Err(have) => return have,
        };
        let mut have = fields([
            ("connection limit", &format_limit(&role.connection_limit.to_string())),
            ("member of", &sorted_list(role.member_of.iter().map(String::as_str))),
        ]);
        have.extend(ATTRIBUTES.map(|(name, has)| (name.to_owned(), yes_no(has(role)).to_owned())));
        // A login role keeps its existing password if the inventory declares none.
        let managed_verifier =
            role.verifier.as_ref().filter(|_| !self.password.is_empty() || !self.has_attribute("login"));
        have.extend(managed_verifier.map(|verifier| ("password".to_owned(), sha256(verifier.expose()))));
        ActualState::Fields(have)
    }

    /// Returns the script that creates, alters or drops the role. The script uses one transaction,
    /// so that a role never exists without its limits.
    fn apply_script(&self, change: &Change) -> Script {
        let user = identifier(&self.name);
        let run = |statements: &str| {
            psql_script(&self.server, "postgres", &format!("BEGIN;\n{statements}COMMIT;\n"))
        };
        if matches!(change, Change::Remove) {
            return run(&format!("\\set VERBOSITY default\nDROP ROLE {user};\n"));
        }
        let is_new = matches!(change, Change::Create(_));
        let verb = if is_new { "CREATE" } else { "ALTER" };
        let options = self.options(change);
        let mut text = String::new();
        if !options.is_empty() {
            text.push_str(&format!("{verb} ROLE {user} WITH {};\n", options.join(" ")));
        }
        if change.new_value("member of").is_some() {
            text.push_str(&self.membership_statements(is_new));
        }
        run(&text)
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        if self.absent || self.password.is_empty() {
            return Ok(());
        }
        let verifier = role_verifier(&self.server, &self.name, &self.password, resolver)?;
        self.verifier = Some(self.pooled_verifier(resolver).unwrap_or(verifier));
        Ok(())
    }

    fn generated_secret_name(&self) -> Option<&str> {
        Some(self.password.trim_end_matches(NEXT_SUFFIX)).filter(|name| !name.is_empty() && !self.absent)
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        let groups = parse_tokens(&self.member_of).into_iter();
        groups.map(|group| (format!("postgres_user:{group}"), "the group must exist first")).collect()
    }
}

impl Removable for PostgresUser {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Objects)
    }

    fn shared_store(&self) -> Option<&'static str> {
        Some(PRODUCT)
    }

    fn prepare_removal(&mut self, _last: bool) {
        self.absent = true;
    }

    fn cascades_to(&self) -> Option<&str> {
        Some(DATABASES)
    }

    fn add_removal_needs(&self, needs: &mut Needs) {
        needs.services.postgres(&self.server).ownership.insert(self.name.clone());
    }

    /// Returns the reason why the role cannot be dropped, if it owns anything outside the databases
    /// that are dropped with it.
    fn removal_blocker(
        &self,
        dropped_databases: &BTreeSet<String>,
        host: &Facts,
    ) -> Result<Option<String>, String> {
        let facts = host.services.server(&self.server).and_then(|facts| facts.ownership.get(&self.name));
        let held = match facts {
            Some(Fact::Present(held)) => held,
            Some(Fact::Unreadable(reason)) => return Err(reason.clone()),
            Some(Fact::Absent) => return Ok(None),
            None => return Err(format!("the objects owned by {} were not queried", self.name)),
        };
        let is_kept = |name: &&String| !dropped_databases.contains(*name);
        let owned_databases = held.databases.iter().filter(is_kept).map(|name| format!("database {name}"));
        let inside = held.inside.iter().filter(|(name, _)| is_kept(name));
        let objects = |count: u64| if count == 1 { "object" } else { "objects" };
        let inside = inside.map(|(name, count)| format!("{count} {} in database {name}", objects(*count)));
        let held = owned_databases.chain(inside).collect::<Vec<_>>().join(", ");
        let reason = format!("it owns {held}: transfer ownership with REASSIGN OWNED, or drop the objects");
        Ok((!held.is_empty()).then_some(reason))
    }
}

/// Computes the SCRAM verifier of the secret `password` for role `name`. It reuses the salt stored
/// on the server, so that an unchanged password yields the same verifier.
pub(crate) fn role_verifier(
    server: &PostgresServer,
    name: &str,
    password: &str,
    resolver: &dyn Resolver,
) -> Result<Secret, ResolveError> {
    let secrets = resolver.secrets().ok_or(ResolveError::NoSecrets)?;
    let value = secrets.get(password).ok_or(ResolveError::NoSecrets)?;
    let role = resolver.facts().services.server(server).and_then(|facts| facts.roles.get(name)?.present());
    let found = role.and_then(|role| role.verifier.as_ref());
    let verifier = scram::desired_verifier(value, name, &secrets.authority.key_pem, found);
    verifier.map_err(|error| ResolveError::Password(password.to_owned(), error))
}
