//! The `postgres_password` resource kind, which sets the password of a role that Patroni created,
//! as a SCRAM verifier.

use serde::{Deserialize, Serialize};

use crate::component::postgres::facts::PostgresServer;
use crate::component::postgres::psql::{leading, reading, script};
use crate::component::postgres::user::verifier;
use crate::facts::{Facts, Needs, View};
use crate::resource::change::{Change, Fields, Have, fields};
use crate::resource::file::sha256;
use crate::resource::{Manage, Removal, ResolveError, Resolver, Retire, Script};
use crate::secret::Secret;
use crate::sql::{identifier, literal};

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

fn hashed(verifier: Option<&Secret>) -> Fields {
    verifier.map(|v| fields([("password", &sha256(v.expose()))])).unwrap_or_default()
}

impl Manage for PostgresPassword {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        Vec::new()
    }

    fn needs(&self, needs: &mut Needs) {
        needs.services.postgres(&self.server).roles.insert(self.name.clone());
    }

    fn want(&self) -> Option<Fields> {
        Some(hashed(self.verifier.as_ref()))
    }

    fn have(&self, host: &Facts, _cluster: &View) -> Have {
        match leading(host, &self.server).and_then(|facts| reading(facts.roles.get(&self.name), &self.name)) {
            Ok(role) => Have::Fields(hashed(role.verifier.as_ref())),
            Err(Have::Absent) => Have::Late(format!("Patroni has not created role {} yet", self.name)),
            Err(have) => have,
        }
    }

    fn apply(&self, _change: &Change) -> Script {
        let verifier = self.verifier.as_ref().map_or("", Secret::expose);
        let statement = format!("ALTER ROLE {} PASSWORD {};\n", identifier(&self.name), literal(verifier));
        script(&self.server, "postgres", &statement)
    }

    fn resolve(&mut self, with: &dyn Resolver) -> Result<(), ResolveError> {
        self.verifier = Some(verifier(&self.server, &self.name, &self.password, with)?);
        Ok(())
    }
}

impl Retire for PostgresPassword {
    fn removal(&self) -> Removal {
        Removal::Never
    }
}
