//! Builds the PostgreSQL probe: a single psql process that runs read-only transactions over the
//! local socket.

use std::collections::BTreeSet;

use super::session::SOCKET_DIR;
use super::{GrantKey, GrantOn, PostgresNeeds, SessionDefaultKey, runtime_config};
use crate::base::sql::{argument, conninfo, literal, literals};
use crate::facts::task::Task;

/// Returns the task that reads the catalog and then runs `queries`. If no server is running, it reports just that fact.
pub(crate) fn probe_task(needs: &PostgresNeeds, queries: &str) -> Task {
    let server = &needs.server;
    let socket = format!("{SOCKET_DIR}/.s.PGSQL.{}", server.port);
    let is_running = Task::file_test("-x", &server.psql).and(&Task::file_test("-S", &socket));
    let report_absence = is_running.negated().and(&Task::print_line(r#"{"server": "absent"}"#));
    report_absence.or(&server.psql_task().with_input(&session(needs, queries)))
}

/// A standby reports only its role and its effective configuration, but also runs `queries`.
fn session(needs: &PostgresNeeds, queries: &str) -> String {
    let config_query = needs.runtime_config.as_ref().map_or_default(runtime_config::runtime_config_query);
    let mut text = format!(
        "SELECT pg_is_in_recovery() AS hac_follows \\gset\n\\if :hac_follows\n\
         \\echo '{{\"server\": \"follows\"}}'\n{config_query}\\else\n\
         \\echo '{{\"server\": \"leads\"}}'\n{config_query}{}\\endif\n",
        statements(needs)
    );
    if !queries.is_empty() {
        text += "SELECT current_database() <> 'postgres' AS hac_moved \\gset\n\
                 \\if :hac_moved\n\\connect -reuse-previous=on postgres\n\\endif\n";
    }
    text + queries
}

fn statements(needs: &PostgresNeeds) -> String {
    let mut text = String::new();
    if needs.elevated_privileges {
        text.push_str(runtime_config::ELEVATED_PRIVILEGES_QUERY);
    }
    if !needs.roles.is_empty() {
        text.push_str(&roles_query(&needs.roles));
    }
    if !needs.ownership.is_empty() {
        text.push_str(&ownership_query(&needs.ownership));
    }
    if !needs.databases.is_empty() {
        text.push_str(&databases_query(&needs.databases));
    }
    text.extend(needs.session_defaults.iter().enumerate().map(session_default_query));
    let numbered: Vec<(usize, &GrantKey)> = needs.grants.iter().enumerate().collect();
    for (index, key) in numbered.iter().filter(|(_, key)| key.on == GrantOn::Database) {
        text.push_str(&grant_query(*index, key));
    }
    let schema_grants = numbered.iter().filter(|(_, key)| key.on != GrantOn::Database);
    let names = needs.extensions.iter().chain(&needs.schemas).map(|(database, _)| database);
    let names: BTreeSet<&String> = names.chain(schema_grants.clone().map(|(_, key)| &key.database)).collect();
    for database in names {
        let extensions = needs.extensions.iter().filter(|key| &key.0 == database);
        let mut body = extensions_query(extensions.map(|(_, name)| name.as_str()).collect());
        let schemas = needs.schemas.iter().enumerate().filter(|(_, key)| &key.0 == database);
        body.extend(schemas.map(|(index, (_, name))| schema_query(index, name)));
        let grants_in_database = schema_grants.clone().filter(|(_, key)| &key.database == database);
        body.extend(grants_in_database.map(|(index, key)| grant_query(*index, key)));
        text.push_str(&in_database(database, &body));
    }
    text.push_str("\\echo '{\"over\": true}'\n");
    text
}

/// Wraps statements so that they run in `database`, and are skipped if it does not exist yet.
fn in_database(database: &str, body: &str) -> String {
    format!(
        "SELECT EXISTS (SELECT FROM pg_database WHERE datname = {}) AS hac_there \\gset\n\\if :hac_there\n\
         \\connect -reuse-previous=on {}\n{body}\\endif\n",
        literal(database),
        argument(&conninfo(database))
    )
}

fn roles_query(names: &BTreeSet<String>) -> String {
    format!(
        "SELECT jsonb_build_object('role', r.rolname, 'login', r.rolcanlogin, 'superuser', r.rolsuper, \
         'createdb', r.rolcreatedb, 'createrole', r.rolcreaterole, 'replication', r.rolreplication, \
         'connection_limit', r.rolconnlimit, 'verifier', r.rolpassword, 'member_of', \
         (SELECT coalesce(jsonb_agg(DISTINCT g.rolname), '[]') FROM pg_auth_members m \
         JOIN pg_roles g ON g.oid = m.roleid WHERE m.member = r.oid)) \
         FROM pg_authid r WHERE r.rolname IN ({});\n",
        literals(names.iter().map(String::as_str))
    )
}

/// Returns the query for the databases and objects that the roles own. Default privileges do not
/// count as objects.
fn ownership_query(names: &BTreeSet<String>) -> String {
    format!(
        "SELECT jsonb_build_object('holder', r.rolname, 'databases', (SELECT coalesce(jsonb_agg(d.datname), \
         '[]') FROM pg_database d WHERE d.datdba = r.oid), 'inside', (SELECT coalesce(jsonb_object_agg(\
         i.name, i.n), '{{}}') FROM (SELECT d.datname::text AS name, count(*) AS n FROM pg_shdepend s \
         JOIN pg_database d ON d.oid = s.dbid WHERE s.refclassid = 'pg_authid'::regclass AND s.refobjid = r.oid \
         AND s.deptype = 'o' AND s.classid <> 'pg_default_acl'::regclass GROUP BY 1) i)) \
         FROM pg_roles r WHERE r.rolname IN ({});\n",
        literals(names.iter().map(String::as_str))
    )
}

/// Returns the query for databases. It uses `to_jsonb` because the locale columns differ between versions.
fn databases_query(names: &BTreeSet<String>) -> String {
    format!(
        "SELECT jsonb_build_object('database', datname, 'owner', pg_get_userbyid(datdba), \
         'connection_limit', datconnlimit, 'encoding', pg_encoding_to_char(encoding), \
         'lc_collate', datcollate, 'lc_ctype', datctype, \
         CASE j->>'datlocprovider' WHEN 'b' THEN 'builtin_locale' ELSE 'icu_locale' END, \
         coalesce(j->>'datlocale', j->>'daticulocale')) FROM pg_database d, to_jsonb(d) j WHERE datname IN ({});\n",
        literals(names.iter().map(String::as_str))
    )
}

fn schema_query(index: usize, name: &str) -> String {
    format!(
        "SELECT jsonb_build_object('schema', {index}, 'owner', pg_get_userbyid(n.nspowner), 'objects', \
         (SELECT count(*) FROM pg_depend WHERE refclassid = 'pg_namespace'::regclass AND refobjid = n.oid \
         AND deptype = 'n')) FROM pg_namespace n WHERE n.nspname = {};\n",
        literal(name)
    )
}

fn session_default_query((index, key): (usize, &SessionDefaultKey)) -> String {
    let oid =
        |lookup: &str, name: &str| if name.is_empty() { "0".to_owned() } else { oid_subquery(lookup, name) };
    format!(
        "SELECT jsonb_build_object('session_default', {index}, 'value', substr(c, strpos(c, '=') + 1)) \
         FROM pg_db_role_setting, unnest(setconfig) c WHERE setrole = {} AND setdatabase = {} \
         AND lower(split_part(c, '=', 1)) = {};\n",
        oid("pg_roles WHERE rolname", &key.user),
        oid("pg_database WHERE datname", &key.database),
        literal(&key.name)
    )
}

fn extensions_query(names: Vec<&str>) -> String {
    if names.is_empty() {
        return String::new();
    }
    format!(
        "SELECT jsonb_build_object('database', current_database(), 'extension', extname, 'version', extversion, \
         'package', (SELECT default_version FROM pg_available_extensions WHERE name = extname)) \
         FROM pg_extension WHERE extname IN ({});\n",
        literals(names)
    )
}

/// Returns the query for one grant, excluding objects that the user owns. It yields a row even if
/// there are no objects, but no row if the database or schema is missing.
fn grant_query(index: usize, key: &GrantKey) -> String {
    let grantee = oid_subquery("pg_roles WHERE rolname", &key.user);
    let database = format!("pg_database WHERE datname = {}", literal(&key.database));
    let namespace = oid_subquery("pg_namespace WHERE nspname", &key.schema);
    let relations = |kinds: &str| {
        format!(
            "SELECT oid, relacl AS acl FROM pg_class WHERE relnamespace = {namespace} AND relkind IN ({kinds}) \
             AND relowner IS DISTINCT FROM {grantee}"
        )
    };
    let objects = match key.on {
        GrantOn::Database => {
            format!("SELECT oid, datacl AS acl FROM {database} AND datdba IS DISTINCT FROM {grantee}")
        }
        GrantOn::Schema => format!(
            "SELECT oid, nspacl AS acl FROM pg_namespace WHERE oid = {namespace} AND nspowner IS DISTINCT FROM {grantee}"
        ),
        GrantOn::Tables => relations("'r', 'p', 'v', 'm', 'f'"),
        GrantOn::Sequences => relations("'S'"),
    };
    let container =
        if key.on == GrantOn::Database { format!("(SELECT FROM {database})") } else { namespace.clone() };
    let future =
        default_privileges_query(key, &namespace, &grantee).unwrap_or_else(|| "'[]'::jsonb".to_owned());
    format!(
        "WITH o AS ({objects}) SELECT jsonb_build_object('grant', {index}, 'total', (SELECT count(*) FROM o), \
         'held', (SELECT coalesce(jsonb_object_agg(h.p, h.n), '{{}}') FROM (SELECT a.privilege_type AS p, \
         count(DISTINCT o.oid) AS n FROM o, aclexplode(o.acl) a WHERE a.grantee = {grantee} GROUP BY 1) h), \
         'future', {future}) WHERE EXISTS {container};\n"
    )
}

fn oid_subquery(lookup: &str, name: &str) -> String {
    format!("(SELECT oid FROM {lookup} = {})", literal(name))
}

/// Returns the subquery for default privileges on objects that the database's owner creates in the
/// future.
fn default_privileges_query(key: &GrantKey, namespace: &str, grantee: &str) -> Option<String> {
    let kind = match key.on {
        GrantOn::Tables => 'r',
        GrantOn::Sequences => 'S',
        GrantOn::Database | GrantOn::Schema => return None,
    };
    let owner = oid_subquery("pg_roles WHERE rolname", &key.owner);
    Some(format!(
        "(SELECT coalesce(jsonb_agg(DISTINCT a.privilege_type), '[]') \
         FROM pg_default_acl f, aclexplode(f.defaclacl) a WHERE f.defaclnamespace = {namespace} \
         AND f.defaclrole = {owner} AND f.defaclobjtype = '{kind}' AND a.grantee = {grantee})"
    ))
}

#[cfg(test)]
mod tests {
    use super::super::PostgresServer;
    use super::*;

    fn needs() -> PostgresNeeds {
        let server =
            PostgresServer { psql: "/usr/lib/postgresql/17/bin/psql".to_owned(), port: "5432".to_owned() };
        PostgresNeeds::new(&server)
    }

    #[test]
    fn an_empty_probe_still_reports_the_server_role() {
        insta::assert_snapshot!(session(&needs(), ""), @r#"
        SELECT pg_is_in_recovery() AS hac_follows \gset
        \if :hac_follows
        \echo '{"server": "follows"}'
        \else
        \echo '{"server": "leads"}'
        \echo '{"over": true}'
        \endif
        "#);
    }

    #[test]
    fn names_are_quoted_through_every_layer() {
        let mut needs = needs();
        needs.roles.insert("o'Neil".to_owned());
        needs.extensions.insert((r"it's a=b".to_owned(), "x'y".to_owned()));
        let text = statements(&needs);
        assert!(text.contains("WHERE r.rolname IN ('o''Neil');\n"), "{text}");
        assert!(text.contains("datname = 'it''s a=b')"), "{text}");
        assert!(text.contains(r#"\connect -reuse-previous=on "dbname='it\'s a=b'""#), "{text}");
        assert!(text.contains("extname IN ('x''y');\n"), "{text}");
        let body = probe_task(&needs, "").to_string();
        assert!(body.contains(r"WHERE r.rolname IN (\'o\'\'Neil\');"), "{body}");
    }

    #[test]
    fn grants_keep_their_index_regardless_of_query_order() {
        let mut needs = needs();
        let key = |database: &str, schema: &str, on| GrantKey {
            user: "r".to_owned(),
            database: database.to_owned(),
            schema: schema.to_owned(),
            on,
            owner: "o".to_owned(),
        };
        needs.grants.insert(key("a", "public", GrantOn::Tables));
        needs.grants.insert(key("b", "", GrantOn::Database));
        let text = statements(&needs);
        let position = |needle: &str| text.find(needle).unwrap_or_else(|| panic!("no {needle} in {text}"));
        assert!(
            position("'grant', 1,") < position("\\connect")
                && position("\\connect") < position("'grant', 0,")
        );
        assert_eq!(text.matches("\\connect").count(), 1);
    }
}
