//! The connections between built-in components that `postgres.allow`, `firewall.ssh_from` or
//! `[[firewall.restrict]]` can block. A port that is always open to its clients' role needs no entry.

use crate::inventory::connection::{Account, Connection, Server};
use crate::inventory::host::Host;
use crate::inventory::product::app::DockerApp;
use crate::inventory::product::postgres::objects::PostgresInstance;
use crate::inventory::tables::{DeclaredTable, Tables};

fn from_role<'h>(hosts: &'h [Host], role: &str, client: &str, port: &'static str) -> Connection<'h> {
    Connection {
        client: client.to_owned(),
        nodes: hosts.iter().filter(|host| host.has(role)).collect(),
        container_network: None,
        port,
        server: Server::Any,
        is_login: false,
        account: None,
    }
}

/// Returns the connections of the inventory. Those without a client or a server have no effect.
pub(crate) fn all<'h>(tables: &'h Tables, hosts: &'h [Host]) -> Vec<Connection<'h>> {
    let from = |role, client, port| {
        from_role(if tables.catalog.is_taken(role) { &[] } else { hosts }, role, client, port)
    };
    let mut all = vec![
        from("haproxy", "HAProxy", "postgres").login(),
        from("haproxy", "HAProxy", "patroni"),
        from("base", "the log agent", "logs"),
        from("sentinel", "Sentinel", "redis"),
    ];
    all.extend(["monitoring-prometheus", "logs", "traces"].map(|port| from("grafana", "Grafana", port)));
    all.extend(of_grafana(tables, hosts));
    if tables.vip.database.is_some() {
        all.push(from("pgbouncer", "PgBouncer", "postgres").login());
        all.push(from("pgbouncer", "PgBouncer", "patroni"));
        all.push(from("monitoring", "the probe of the database VIP", "postgres"));
    }
    if tables.enabled_tables("geodns").iter().any(|name| name.text("check") == "primary") {
        all.push(from("gdnsd", "gdnsd", "patroni"));
    }
    all.extend(of_backups(tables, hosts));
    all.extend(of_coolify(tables, hosts));
    all.extend(of_kamal(tables, hosts));
    let apps = tables.enabled_tables("app").into_iter().filter(|_| tables.has_built_in("app"));
    all.extend(apps.flat_map(|app| to_database(tables, hosts, app)));
    all
}

fn of_grafana<'h>(tables: &Tables, hosts: &'h [Host]) -> Option<Connection<'h>> {
    let key = "grafana.timescaledb_user";
    let account = Account {
        key: key.to_owned(),
        instance: PostgresInstance::Timescaledb,
        user: tables.setting(key)?.as_str()?.to_owned(),
        database: tables.setting("timescaledb.database")?.as_str()?.to_owned(),
        has_own_credentials: false,
    };
    Some(Connection {
        account: Some(account),
        ..from_role(hosts, "grafana", "Grafana", "timescaledb").login()
    })
}

/// Returns the node that runs Coolify, and its standby.
pub(crate) fn coolify_nodes<'h>(tables: &Tables, hosts: &'h [Host]) -> Vec<&'h Host> {
    let mut projects = tables.enabled_tables("compose");
    projects.retain(|project| project.text("name") == "coolify" && tables.has_built_in("coolify"));
    let names: Vec<&str> =
        projects.iter().flat_map(|project| [project.text("host"), project.text("standby")]).collect();
    hosts.iter().filter(|host| names.contains(&host.name.as_str())).collect()
}

/// Returns the SSH connections from Coolify's container to its own node, and to the nodes that have its key.
fn of_coolify<'h>(tables: &Tables, hosts: &'h [Host]) -> Option<Connection<'h>> {
    let has_key = tables.setting("coolify.public_key")?.is_string();
    Some(Connection {
        nodes: coolify_nodes(tables, hosts),
        container_network: tables.container_network(),
        server: if has_key { Server::WithRole("coolify") } else { Server::OwnNode },
        ..from_role(hosts, "coolify", "Coolify", "ssh")
    })
}

/// Returns the connection that Kamal's containers make with the `DATABASE_URL` of the output `kamal.secrets`.
fn of_kamal<'h>(tables: &Tables, hosts: &'h [Host]) -> Option<Connection<'h>> {
    let kamal = tables.enabled_tables("kamal").pop().filter(|_| tables.has_built_in("kamal"))?;
    let port = if hosts.iter().any(|host| host.has("pgbouncer")) { "pgbouncer" } else { "postgres" };
    Some(Connection {
        account: Some(owner_account(tables, &kamal)?),
        container_network: tables.container_network(),
        ..from_role(hosts, "kamal", "Kamal's containers", port).login()
    })
}

/// Returns the account of the owner of the table's `database`, if that is a declared user.
fn owner_account(tables: &Tables, client: &DeclaredTable<'_>) -> Option<Account> {
    let (name, instance) = (client.text("database"), PostgresInstance::Cluster);
    let database =
        tables.postgres.database.iter().find(|one| one.instance == instance && *one.name == *name)?;
    let has_variable =
        |name: &&str| ["env", "secrets"].iter().any(|key| client.values[key].get(name).is_some());
    (*database.owner != *"postgres").then(|| Account {
        key: client.path_of("database"),
        instance,
        user: database.owner.to_string(),
        database: name.to_owned(),
        has_own_credentials: ["PGPASSWORD", "PGPASSFILE", "PGSSLCERT"].iter().any(has_variable),
    })
}

fn of_backups<'h>(tables: &'h Tables, hosts: &'h [Host]) -> Vec<Connection<'h>> {
    let Some(backup) = tables.enabled_tables("backup").pop() else { return Vec::new() };
    let from = |role, client, port| from_role(hosts, role, client, port);
    let host = backup.text("host");
    match backup.text("repository") {
        "sftp" => [from("patroni", "pgBackRest", "ssh"), from("data_backup", "the data backup", "ssh")]
            .map(|connection| Connection { server: Server::Named(host), ..connection })
            .into(),
        "tls" => {
            let nodes = hosts.iter().filter(|other| other.name == host).collect();
            vec![Connection { nodes, ..from("backup", "the backup job", "patroni") }]
        }
        _ => Vec::new(),
    }
}

/// Returns the connections that an application makes with the `DATABASE_URL` of `templates/app/`.
fn to_database<'h>(tables: &'h Tables, hosts: &'h [Host], app: DeclaredTable<'h>) -> Vec<Connection<'h>> {
    let has_own_url = ["env", "secrets"].iter().any(|key| app.values[key].get("DATABASE_URL").is_some());
    if app.text("database").is_empty() || has_own_url {
        return Vec::new();
    }
    let has_migration = !app.texts("migrate").is_empty();
    let has_pool = app.values["pool"] == true && hosts.iter().any(|host| host.has("pgbouncer"));
    let pool_server = if app.values["local_database"] == true { Server::OwnNode } else { Server::Any };
    let client = format!("the application {}", app.text("name"));
    let mut direct = from_role(hosts, "k3s_node", &client, "postgres").login();
    direct.account = owner_account(tables, &app);
    let is_on_docker = !tables.k3s.enabled.on();
    if is_on_docker {
        let app = DockerApp { table: app, is_on_nomad: tables.has_built_in("nomad") };
        direct.nodes = hosts.iter().filter(|host| app.runs_on(host)).collect();
    }
    direct.container_network =
        if is_on_docker { tables.container_network() } else { Some(tables.k3s.pod_cidr) };
    let has_local_proxy = tables.setting("haproxy.local").is_some_and(|local| *local == true)
        && direct.nodes.iter().all(|host| host.has("haproxy"));
    // The guard of a migration on Nomad runs on a server, outside any container.
    let guard = from_role(hosts, "nomad_server", &format!("the migration of {client}"), "postgres").login();
    let guard = (has_migration && !guard.nodes.is_empty())
        .then(|| Connection { account: direct.account.clone(), ..guard });
    let proxied = if has_pool {
        Connection { port: "pgbouncer", server: pool_server, ..direct.clone() }
    } else if is_on_docker && has_local_proxy {
        Connection { port: "haproxy-write", server: Server::OwnNode, ..direct.clone() }
    } else {
        return [direct].into_iter().chain(guard).collect();
    };
    [proxied].into_iter().chain(has_migration.then_some(direct)).chain(guard).collect()
}
