//! Connection URLs for the databases in the inventory. They are computed without connecting to a
//! host, and never contain a password.

use serde_json::{Value, json};

use crate::base::escape;
use crate::base::printed_command::HACLUSTER;
use crate::inventory::product::postgres::objects::{PostgresDatabase, PostgresInstance};
use crate::project::cluster::Cluster;
use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;

/// Prints the URL of each database and the command that shows its owner's password.
pub(crate) fn print_urls(ui: &Ui, cluster: &Cluster) -> Result<(), Failure> {
    let inventory = &cluster.inventory;
    if inventory.postgres.database.is_empty() {
        let failure = Failure::new(Reason::Usage, "the inventory declares no database");
        return Err(failure.hint("add [[postgres.database]] with a name and an owner"));
    }
    let context = inventory.context();
    for database in &inventory.postgres.database {
        let url = database_url(cluster, database);
        let user = context["postgres"]["user"].as_array().into_iter().flatten();
        let is_owner =
            |user: &&Value| user["name"] == *database.owner && user["instance"] == database.instance.as_str();
        let user = user.clone().find(is_owner);
        let secret = user
            .and_then(|user| user["password"].as_str())
            .unwrap_or("postgres.superuser")
            .trim_start_matches("secret://");
        ui.json(&json!({ "type": "dsn", "database": &*database.name, "url": url, "secret": secret }))?;
        ui.print(&format!("{url}\n  password: {HACLUSTER} secrets get {secret}\n"))?;
    }
    if inventory.postgres.tls_certificate.is_none() {
        ui.print(&format!("  CA for PGSSLROOTCERT: {HACLUSTER} output ca_certificate\n"))?;
    }
    Ok(())
}

/// Returns the URL for connecting to the primary as the superuser, without a password.
pub(crate) fn superuser_url(cluster: &Cluster) -> String {
    primary_url(cluster, "postgres", "postgres")
}

fn database_url(cluster: &Cluster, database: &PostgresDatabase) -> String {
    if database.instance == PostgresInstance::Cluster {
        return primary_url(cluster, &database.owner, &database.name);
    }
    let instance = database.instance.as_str();
    let port = &cluster.inventory.context()[instance]["port"];
    let host = cluster
        .hosts
        .iter()
        .find(|host| host.has(instance))
        .map_or("HOST".to_owned(), |host| host.address.to_string());
    format!(
        "postgresql://{}@{host}:{port}/{}?sslmode=verify-full",
        escape::url(&database.owner),
        escape::url(&database.name)
    )
}

/// Returns a URL that reaches the primary: through the VIP if there is one, and otherwise by
/// listing all members for the client to try.
fn primary_url(cluster: &Cluster, user: &str, database: &str) -> String {
    let port = cluster.inventory.postgres.port;
    let members = cluster.hosts.iter().filter(|host| host.has("postgres"));
    let members: Vec<String> = members.map(|host| format!("{}:{port}", host.address)).collect();
    let (hosts, extra_options) = match cluster.inventory.vip.database {
        Some(vip) => (format!("{vip}:{port}"), ""),
        None => (members.join(","), "&target_session_attrs=read-write"),
    };
    let (user, database) = (escape::url(user), escape::url(database));
    // The user's own certificate need not contain these addresses.
    let mode = if cluster.inventory.postgres.tls_certificate.is_some() { "verify-ca" } else { "verify-full" };
    format!("postgresql://{user}@{hosts}/{database}?sslmode={mode}{extra_options}")
}

#[cfg(test)]
mod tests {
    use crate::cmd::tests::load_workspace;

    #[test]
    fn url_uses_the_vip_or_the_host_of_the_instance() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("cluster.toml");
        let more = r#"
            [[postgres.user]]
            name = "shop"
            [[postgres.database]]
            name = "shop"
            owner = "shop"
            [[postgres.user]]
            name = "shop"
            instance = "timescaledb"
            [[postgres.database]]
            name = "heat"
            owner = "shop"
            instance = "timescaledb"
        "#;
        std::fs::write(&file, include_str!("../../../../inventories/lab.toml").to_owned() + more).unwrap();
        let workspace = load_workspace(file);
        let url = super::database_url(&workspace, &workspace.inventory.postgres.database[0]);
        assert_eq!(url, "postgresql://shop@192.168.15.200:5432/shop?sslmode=verify-full");
        let url = super::database_url(&workspace, &workspace.inventory.postgres.database[1]);
        assert_eq!(url, "postgresql://shop@192.168.15.101:5433/heat?sslmode=verify-full");
    }
}
