//! The `postgres_password` resource kind, which sets the password of a role that Patroni created,
//! as a SCRAM verifier.

use serde::{Deserialize, Serialize};

use crate::base::sql::{identifier, literal};
use crate::component::postgres::psql::{primary_facts, psql_script, require_fact};
use crate::component::postgres::user::role_verifier;
use crate::facts::services::postgres::PostgresServer;
use crate::facts::{Facts, Needs, View};
use crate::playbook::resource::change::{ActualState, Change, Fields, fields};
use crate::playbook::resource::file::sha256;
use crate::playbook::resource::{Removable, RemovalPolicy, ResolveError, Resolver, ResourceKind, Script};
use crate::secrets::secret::Secret;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PostgresPassword {
    pub name: String,
    /// The name of the secret that holds the password.
    pub password: String,
    pub server: PostgresServer,
    #[serde(skip)]
    pub verifier: Option<Secret>,
}

fn password_fields(verifier: Option<&Secret>) -> Fields {
    verifier.map_or_default(|v| fields([("password", &sha256(v.expose()))]))
}

impl ResourceKind for PostgresPassword {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn is_rotation_step(&self) -> bool {
        true
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.services.postgres(&self.server).roles.insert(self.name.clone());
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(password_fields(self.verifier.as_ref()))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        match primary_facts(host, &self.server)
            .and_then(|facts| require_fact(facts.roles.get(&self.name), &self.name))
        {
            Ok(role) => ActualState::Fields(password_fields(role.verifier.as_ref())),
            Err(ActualState::Absent) => {
                ActualState::Deferred(format!("Patroni has not created role {} yet", self.name))
            }
            Err(have) => have,
        }
    }

    fn apply_script(&self, _change: &Change) -> Script {
        let verifier = self.verifier.as_ref().map_or("", Secret::expose);
        let statement = format!("ALTER ROLE {} PASSWORD {};\n", identifier(&self.name), literal(verifier));
        psql_script(&self.server, "postgres", &statement)
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        self.verifier = Some(role_verifier(&self.server, &self.name, &self.password, resolver)?);
        Ok(())
    }
}

impl Removable for PostgresPassword {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::Never
    }
}
